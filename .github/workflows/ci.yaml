name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # `.ci/run` installs Debian's packages. The tests leave killed processes for init to reap, and trace others.
    container:
      image: rust:1.100-trixie
      # Tests keep their files in shared memory only while 2 GiB of it are free.
      options: --init --cap-add SYS_PTRACE --shm-size 4g
    steps:
      - uses: actions/checkout@v7
        with:
          # The checks compare with the commits of earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: .ci/run

  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
      - run: brew install nginx
      - run: rustup toolchain install 1.100 --profile minimal
      - run: cargo +1.100 build --locked --bin kassa
      # A terminal of macOS allows this many open files.
      - run: ulimit -Sn 256 && tests/portability/development.sh target/debug/kassa
