# Runs the targets of .ci/run, each on a machine of its own. It is checked by actionlint (`make lint`) and has not run on GitHub yet.
name: test
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # As a contributor runs it: an ordinary user, with nothing prepared.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    outputs:
      targets: ${{ steps.targets.outputs.list }}
    steps:
      - uses: actions/checkout@v4
      - run: make test
      # `test` again, because root can try more cases.
      - id: targets
        run: echo "list=$(sed -n 's/^SUITES = /lint deny test /p' Makefile | jq -Rc 'split(" ")')" >>"$GITHUB_OUTPUT"

  suite:
    needs: test
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.test.outputs.targets) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      TARGET: ${{ matrix.target }}
    steps:
      # The tests of upgrades build released commits.
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - run: |
          seed=$((16#$(git rev-parse 'HEAD^{tree}' | cut -c 1-7)))
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make "$TARGET" PROFILE=dev OLDER=yes DRILL=whole CHAOS_SEED="$seed"
      - if: failure()
        run: sudo chmod --recursive a+rX target/test-logs || true
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.target }}
          path: target/test-logs
