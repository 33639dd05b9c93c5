# The rivals of the benchmarks and the test tools are left out, so that results remain comparable.
version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule: {interval: weekly}
    # A version in Cargo.toml is a minimum for users of the library.
    versioning-strategy: lockfile-only
    groups:
      crates:
        update-types: [minor, patch]
  # A version in these modules is a minimum for their users, so they get only security updates.
  - package-ecosystem: gomod
    directories: [/go, /go/operator, /go/examples]
    schedule: {interval: weekly}
    open-pull-requests-limit: 0
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
    groups:
      actions:
        patterns: ["*"]
