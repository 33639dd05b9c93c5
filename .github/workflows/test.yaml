# Runs the stages of .ci/run, each on a machine of its own: those of a landing for each change, and the full run each night or on
# request. It is checked by actionlint (`make lint`) and has not run on GitHub yet.
name: test
on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: test-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true
env:
  FULL: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'yes' || '' }}

jobs:
  # As a contributor runs it: an ordinary user, with nothing but Redis.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    outputs:
      targets: ${{ steps.targets.outputs.list }}
    steps:
      - uses: actions/checkout@v6
      - run: scripts/tools.sh rust redis
      - run: env --default-signal cargo test --locked
      # They include `test`, because root can try more cases.
      - id: targets
        run: |
          stages=$(sed -En "s/^(LANDING${FULL:+|FULL})_STAGES = //p" Makefile | xargs)
          echo "list=$(jq -Rc 'split(" ")' <<<"$stages")" >>"$GITHUB_OUTPUT"

  suite:
    needs: test
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.test.outputs.targets) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      TARGET: ${{ matrix.target }}
    steps:
      # The tests of upgrades build released commits.
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/setup-go@v6
        with: {go-version: "1.27", cache: false}
      - uses: actions/setup-java@v5
        with: {distribution: temurin, java-version: "25"}
      - uses: actions/setup-node@v6
        with: {node-version: "26"}
      # Unlike make, it fails if a test could not try its case.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run ${FULL:+--all} "$TARGET"
      - if: failure()
        run: sudo chmod --recursive a+rX ~/.cache/quorate || true
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ matrix.target }}
          path: ~/.cache/quorate/failed
