apiVersion: v2
name: quorate-sidecar
description: Quorate as a native sidecar in a Deployment of your own, by named templates
type: library
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.29.0-0"
# Two of three voters.
icon: data:image/svg+xml;base64,PHN2ZyB4bWxucz0naHR0cDovL3d3dy53My5vcmcvMjAwMC9zdmcnIHZpZXdCb3g9JzAgMCA4IDgnPjxnIGZpbGw9JyMyN2EnPjxjaXJjbGUgY3g9JzQnIGN5PScyJyByPScyJy8+PGNpcmNsZSBjeD0nMicgY3k9JzYnIHI9JzInLz48L2c+PGNpcmNsZSBjeD0nNicgY3k9JzYnIHI9JzInIGZpbGw9JyNiYmInLz48L3N2Zz4=
keywords: [leader-election, redlock, redis, valkey, lease, fencing, sidecar]
annotations:
  artifacthub.io/license: Apache-2.0
