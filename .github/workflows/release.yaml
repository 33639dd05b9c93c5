# Makes a release of a pushed tag such as v0.3.0: the files of `make dist` for amd64 and arm64, and the image and the charts in the
# repository's own registry. It is checked by actionlint (`make lint`) and has not run on GitHub yet.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - name: The tag names the version of Cargo.toml
        run: grep --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      # What is built is tried in namespaces of its own, which Ubuntu refuses to users.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make dist
      - uses: mamba-org/setup-micromamba@v2
      # The tools of this test are packaged for amd64 only.
      - if: matrix.architecture == 'amd64'
        run: make test-dist
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.architecture }}
          path: target/dist
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          path: built
      - name: Put the files of both together
        run: |
          mkdir dist
          sort --unique built/*/SHA256SUMS >SHA256SUMS
          rm built/*/SHA256SUMS
          # One after the other: mv moves no two files of one name at once.
          for folder in built/*; do mv --force "$folder"/* dist/; done
          mv SHA256SUMS dist/
          # Charts that differed would have two sums, of which one fails.
          cd dist && sha256sum --check SHA256SUMS
      - name: Push the image and the charts
        run: |
          version=${GITHUB_REF_NAME#v} image=ghcr.io/${GITHUB_REPOSITORY,,}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for architecture in amd64 arm64; do
              skopeo copy "oci-archive:dist/quorate-$version-image-$architecture.tar" "docker://$image:$version-$architecture"
          done
          docker buildx imagetools create --tag "$image:$version" "$image:$version-amd64" "$image:$version-arm64"
          for chart in dist/*.tgz; do
              helm push "$chart" "oci://$image/charts" --registry-config "$HOME/.docker/config.json"
          done
      - name: Publish the files
        run: |
          version=${GITHUB_REF_NAME#v} image=ghcr.io/${GITHUB_REPOSITORY,,}
          prerelease=false
          [[ $version != *-* ]] || prerelease=true
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --prerelease="$prerelease" --title "Quorate $version" --notes "\`\`\`sh
          helm install leader oci://$image/charts/quorate --version $version \\
              --set image.repository=$image --set bundledVoters.enabled=true
          \`\`\`"
