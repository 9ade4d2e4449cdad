name: Tools
description: What 'cargo xtask' needs beside Rust, in a container of Debian. It installs the rest itself.
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v4
      with:
        node-version: 22
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
        generate-run-shell: false
    - run: .ci/prepare-container
      shell: bash
    - uses: Swatinem/rust-cache@v2
      with:
        key: ${{ matrix.checks }}
