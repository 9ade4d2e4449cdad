name: Checks
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        checks:
          - lint
          - cargo-test ignored
          - scenarios sandbox
          - pytest
          - page
          - clients package
    timeout-minutes: 90
    runs-on: ubuntu-24.04
    container:
      image: rust:1.95-bookworm
      # The tests make namespaces, mounts and containers of their own.
      options: --privileged --init --shm-size=2g --volume /tmp --volume /var/lib/containers
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/tools
      - run: cargo xtask test --allowed-skips .ci/allowed-skips ${{ matrix.checks }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs of ${{ matrix.checks }}
          path: target/checks
