name: Check

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - target: test
          - target: lint
          # These tests need root with mounts, namespaces and loop devices, which appear in the host's /dev.
          - target: test-system
            rights: --privileged --volume /dev:/dev
    container:
      image: rust:1-bookworm
      # An init process reaps the servers that tests kill. Chromium needs the shared memory.
      options: --init --shm-size 2g ${{ matrix.rights }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/set-up
        with:
          cache: ${{ matrix.target }}
      - run: touch "$RUNNER_TEMP/start"
      - run: make ${{ matrix.target }} TIMINGS=1
      - name: Slowest compilation units and tests
        if: ${{ !cancelled() }}
        run: .ci/slowest "$RUNNER_TEMP/start"
      - run: .ci/clean-own-crates
