# Checks the dependencies in Rust and Go each day. A new advisory needs no change of the code, so it fails no pull request.
name: advisories
on:
  schedule:
    - cron: "43 5 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: "1.27", cache: false}
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: make advisories
