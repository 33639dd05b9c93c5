apiVersion: v2
name: orders
description: A worker of one's own with Quorate alongside it
type: application
version: 1.0.0
kubeVersion: ">=1.29.0-0"
dependencies:
  - {name: quorate-sidecar, alias: quorate, version: ~0.11.0, repository: "file://../../../charts/quorate-sidecar"}
