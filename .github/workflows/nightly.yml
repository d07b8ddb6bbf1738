name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  make:
    name: ${{ matrix.command }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        include:
          # check.yml explains the container's rights and options.
          # These two take all slices of all groups. Only they have a cache: the programs that ship are built from nothing.
          - command: SLICE=1/1 .ci/check --without purchases
            cache: check
            rights: --privileged --volume /dev:/dev
          - command: SLICE=1/1 .ci/check purchases
            cache: check
          - command: make jepsen PGO=1 JEPSEN="--minutes 20 --data $PWD/target/jepsen"
            rights: --privileged --volume /dev:/dev
            artifact: histories
            files: |
              target/jepsen/**/*.jsonl
              target/jepsen/**/*.log
              !target/jepsen/**/[0-9]*.log
          - command: MACHINES_FOLDER=target/machines make machines
            rights: --privileged --volume /dev:/dev
            artifact: machines
            files: target/machines/logs
          - command: scripts/system/libfuzzer
            artifact: fuzzing
            files: |
              target/libfuzzer/failures
              target/libfuzzer/*/log
          - command: make advisories
          - command: make package
            artifact: packages
            files: target/package
    container:
      # The packages run on systems at least as new as this one.
      image: rust:1-bookworm
      options: --init --shm-size 2g ${{ matrix.rights }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The rolling upgrade builds the previous release from git, and packages take their version from tags.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/set-up
        with:
          cache: ${{ matrix.cache }}
      - run: ${{ matrix.command }}
      - if: matrix.cache
        run: .github/actions/set-up/clean-own-crates
      - if: ${{ !cancelled() && matrix.artifact }}
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.artifact }}
          path: ${{ matrix.files }}
          retention-days: 14
