name: Set up
description: Prepares a container for the make targets, which install their own tools.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - name: Trust the clone, which belongs to the runner's user
      run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - name: Install the toolchain of rust-toolchain.toml
      run: rustup toolchain install
      shell: bash
