apiVersion: v2
name: quorate-sidecar
description: Quorate as a native sidecar in a Deployment of your own, by named templates
type: library
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.29.0-0"
keywords: [leader-election, redlock, redis, valkey, lease, fencing, sidecar]
annotations:
  artifacthub.io/license: Apache-2.0
