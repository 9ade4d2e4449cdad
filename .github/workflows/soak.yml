name: Soak
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  soak:
    timeout-minutes: 300
    runs-on: ubuntu-24.04
    container:
      image: rust:1.95-bookworm
      # The tests make namespaces, mounts and containers of their own.
      options: --privileged --init --shm-size=2g --volume /tmp --volume /var/lib/containers
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/tools
      - run: cargo xtask soak
