# Benchmarks and test tools stay pinned, so that their results remain comparable.
version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule: {interval: weekly}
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
