name: Set up
description: Prepares a container for the make targets, which install their own tools.
inputs:
  cache:
    description: >-
      Name of a cache for dependencies and tools, which is saved if the job succeeds. Without a name, nothing is cached.
      End such a job with .github/actions/set-up/clean-own-crates, which keeps the cache small.
    default: ""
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
    - if: inputs.cache
      uses: actions/cache@v5
      with:
        # The first is in the CARGO_HOME of the image.
        path: |
          /usr/local/cargo/registry
          .tools
          target/CACHEDIR.TAG
          target/debug/.fingerprint
          target/debug/build
          target/debug/deps
        key: ${{ inputs.cache }}-${{ runner.arch }}-${{ hashFiles('rust-toolchain.toml', '.cargo/*', '.ci/tools/*') }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.ci/*/Cargo.toml', 'scripts/bench/comparison/Cargo.*') }}
        # After a change of some dependencies, the others are still good.
        restore-keys: ${{ inputs.cache }}-${{ runner.arch }}-${{ hashFiles('rust-toolchain.toml', '.cargo/*', '.ci/tools/*') }}-
    - name: Take none of our own crates from the cache
      if: inputs.cache
      run: .github/actions/set-up/clean-own-crates
      shell: bash
