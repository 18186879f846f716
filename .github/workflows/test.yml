name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      options:
        description: The options of ./test
        type: string
        default: ""

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.options && 360 || 120 }}
    # The tests take etcd from Debian's packages, and boot hosts.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --volume /var/lib/quorate-lab
    env:
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "false"
      QUORATE_TEST_ALL: "1"
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests/lab/earlier builds an earlier release
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      - uses: mamba-org/setup-micromamba@v2
      - run: echo "$OPTIONS" | xargs ./test
        env:
          OPTIONS: ${{ inputs.options }}
