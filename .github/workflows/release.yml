name: Release
on:
  push:
    tags: ["**"]
permissions:
  contents: read
jobs:
  checks:
    uses: ./.github/workflows/checks.yml
  linux:
    # Debian 12 has the oldest glibc that the packages support.
    runs-on: ubuntu-24.04
    container:
      image: rust:1.95-bookworm
      # podman builds the container image.
      options: --privileged --init --shm-size=2g --volume /tmp --volume /var/lib/containers
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/tools
      - run: cargo xtask package
      - uses: actions/upload-artifact@v4
        with:
          name: packages-linux
          path: target/package/microtome*
          if-no-files-found: error
  client:
    strategy:
      matrix:
        system: [windows-latest, macos-latest]
    runs-on: ${{ matrix.system }}
    steps:
      - uses: actions/checkout@v4
      - run: packaging/client-archive
        shell: bash
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.system }}
          path: target/package/microtome*
          if-no-files-found: error
  draft:
    needs: [checks, linux, client]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: packages-*
          merge-multiple: true
          path: target/package
      - run: .ci/draft-release "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
