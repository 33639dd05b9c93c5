apiVersion: v2
name: quorate
description: Elects one leader among many processes by a majority of independent Redis servers, with terms that grow
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.29.0-0"
keywords: [leader-election, redlock, redis, valkey, lease, fencing]
annotations:
  artifacthub.io/license: Apache-2.0
