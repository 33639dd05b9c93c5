# Three candidates of one election and three bundled voters, without Helm. README.md has the commands.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - manifests/in-the-box.yaml
# Name your copy of Quorate's image here.
images:
  - {name: quorate, newName: quorate}
