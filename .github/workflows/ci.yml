name: CI
on: [push, pull_request]
jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@stable
        with:
          components: clippy, rustfmt
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # Ubuntu forbids the namespaces that cut the network between nodes.
      - run: sudo sysctl --write kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run
        env:
          CI: "true"
  # Tests of networks, disks and target files need Linux.
  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@stable
      - run: cargo test --package quorate-checkers --package quorate-workloads
      - run: cargo run -- run raft-kv --time-limit 5
      - run: cargo run -- hunt raft-kv --seeds 20
