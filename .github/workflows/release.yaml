# Makes a release of a pushed tag such as v0.11.0: the files of `make dist` for amd64 and arm64, the image and the charts in the
# repository's own registry, the crates, the wheels, and the tags of the Go modules. docs/design/releasing.md lists what an owner sets up first.
# It is checked by actionlint (`make lint`) and has not run on GitHub yet.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  # An upload cannot be taken back, so nothing is published before `check` and `build` have passed.
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    outputs:
      image: ${{ steps.names.outputs.image }}
    steps:
      - uses: actions/checkout@v6
      - name: The manifests name the version of the tag, and this repository
        run: |
          version=${GITHUB_REF_NAME#v}
          expect() { grep --quiet --fixed-strings --line-regexp "$2" "$1" || { echo "$1 lacks the line: $2"; exit 1; }; }
          expect Cargo.toml "version = \"$version\""
          expect python/Cargo.toml "version = \"$version\""
          expect go/operator/go.mod $'\t'"$(sed -n 's/^module //p' go/go.mod) v$version"
          for chart in charts/*/Chart.yaml; do expect "$chart" "version: $version"; done
          expect Cargo.toml "repository = \"$GITHUB_SERVER_URL/$GITHUB_REPOSITORY\""
      - name: The image and the wheels have their names
        id: names
        run: |
          image=$(scripts/release-name.sh image)
          echo "image=$image" >>"$GITHUB_OUTPUT"
          distribution=$(scripts/release-name.sh python)
          [ -n "$distribution" ] || { echo "set distribution in python/pyproject.toml to a name that you own on PyPI"; exit 1; }
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: scripts/tools.sh rust redis namespaces network
      - run: scripts/test-crates.sh --verify

  build:
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      # What is built is tried in namespaces of its own, which Ubuntu refuses to users.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make dist
      - uses: mamba-org/setup-micromamba@v3
      # The tools of this test are packaged for amd64 only. Its containers need root.
      - if: matrix.architecture == 'amd64'
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make test-dist
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.architecture }}
          path: target/dist
          if-no-files-found: error

  publish:
    needs: [check, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
      IMAGE: ${{ needs.check.outputs.image }}
    steps:
      - uses: actions/download-artifact@v7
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
          version=${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for architecture in amd64 arm64; do
              skopeo copy "oci-archive:dist/quorate-$version-image-$architecture.tar" "docker://$IMAGE:$version-$architecture"
          done
          docker buildx imagetools create --tag "$IMAGE:$version" "$IMAGE:$version-amd64" "$IMAGE:$version-arm64"
          for chart in dist/*.tgz; do
              helm push "$chart" "oci://$IMAGE/charts" --registry-config "$HOME/.docker/config.json"
          done
      - name: Publish the files
        run: |
          version=${GITHUB_REF_NAME#v}
          prerelease=false
          [[ $version != *-* ]] || prerelease=true
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --prerelease="$prerelease" --title "Quorate $version" --notes "\`\`\`sh
          helm install leader oci://$IMAGE/charts/quorate --version $version --set bundledVoters.enabled=true
          \`\`\`"

  # Each registry has a job of its own, so that one that failed can be run again alone.
  crates:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    steps:
      - uses: actions/checkout@v6
      - run: scripts/tools.sh rust
      - name: Give `cargo install` the published image as its default
        run: |
          image=$(scripts/release-name.sh image)
          file=crates/program/inject/src/default_image.rs
          sed --in-place "s|option_env!(\"RELEASED_QUORATE_IMAGE\")|Some(\"$image\")|" "$file"
          grep --fixed-strings "Some(\"$image\")" "$file"
      # `check` has built the packages, so no build script of a dependency runs with the token.
      - name: Publish the crates that the registry does not have yet
        env:
          CARGO_REGISTRY_TOKEN: ${{ secrets.CARGO_REGISTRY_TOKEN }}
        run: |
          missing=()
          crates=$(cargo metadata --locked --no-deps --format-version 1 | jq --raw-output '.packages[] | select(.publish != []) | .name')
          test -n "$crates"
          for crate in $crates; do
              # Outside the workspace, whose own member cargo would find.
              (cd "$RUNNER_TEMP" && cargo info --quiet "$crate@${GITHUB_REF_NAME#v}") || missing+=("--package=$crate")
          done
          [ ${#missing[@]} -eq 0 ] || cargo publish --locked --no-verify --allow-dirty "${missing[@]}"

  wheels:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: built
      - run: mkdir dist && mv built/*/*.whl dist/
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          skip-existing: true

  # Go finds the version of a module in a tag that begins with its folder.
  go:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
      - run: git push --atomic origin "HEAD:refs/tags/go/$GITHUB_REF_NAME" "HEAD:refs/tags/go/operator/$GITHUB_REF_NAME"
