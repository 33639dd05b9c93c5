apiVersion: v2
name: quorate
description: Elects one leader among many processes by a majority of independent Redis servers, with terms that grow
type: application
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.29.0-0"
# Two of three voters.
icon: data:image/svg+xml;base64,PHN2ZyB4bWxucz0naHR0cDovL3d3dy53My5vcmcvMjAwMC9zdmcnIHZpZXdCb3g9JzAgMCA4IDgnPjxnIGZpbGw9JyMyN2EnPjxjaXJjbGUgY3g9JzQnIGN5PScyJyByPScyJy8+PGNpcmNsZSBjeD0nMicgY3k9JzYnIHI9JzInLz48L2c+PGNpcmNsZSBjeD0nNicgY3k9JzYnIHI9JzInIGZpbGw9JyNiYmInLz48L3N2Zz4=
keywords: [leader-election, redlock, redis, valkey, lease, fencing]
annotations:
  artifacthub.io/license: Apache-2.0
