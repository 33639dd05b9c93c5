# Helm 4 takes only plugins as post-renderers. This one runs the quorate that is in PATH (docs/kubernetes/install.md).
apiVersion: v1
type: postrenderer/v1
name: quorate
version: 0.11.0
runtime: subprocess
runtimeConfig:
  platformCommand:
    - command: quorate
