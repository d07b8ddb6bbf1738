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
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: rust:1-bookworm
      # An init process reaps the servers that tests kill. Chromium needs the shared memory. System tests need root with
      # mounts, namespaces and loop devices, which appear in the host's /dev.
      options: --init --shm-size 2g --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          # The history says which folders have changed, and whose turn it is.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/set-up
        with:
          cache: check
      - uses: actions/cache/restore@v5
        with:
          path: ~/.cache/rowlock/checks
          key: passes-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: passes-
      # The action's cache is in the clone, so the run must build there.
      - run: env --unset=CI CARGO_INCREMENTAL=0 .ci/run
      # A failure is remembered too, so that its group runs again.
      - if: ${{ !cancelled() }}
        uses: actions/cache/save@v5
        with:
          path: ~/.cache/rowlock/checks
          key: passes-${{ github.run_id }}-${{ github.run_attempt }}
      - run: .github/actions/set-up/clean-own-crates
