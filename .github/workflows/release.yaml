# See docs/internals/releasing.md. A run that is started by hand publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      RUSTUP_TOOLCHAIN: "1.95"
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component llvm-tools
      - name: Allow the user namespace in which the binary is checked
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/release "$TAG"
      - run: tests/image.sh target/artifacts/*.image.tar.gz
      - uses: actions/upload-artifact@v6
        with:
          name: kassa-${{ runner.arch }}
          path: target/artifacts
          if-no-files-found: error

  publish:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          path: target/artifacts
      - name: Log in to the image's registry
        run: |
          : "${IMAGE:?set this variable in the settings of the repository}"
          docker login "${IMAGE%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_TOKEN"
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_TOKEN: ${{ secrets.REGISTRY_TOKEN }}
      - run: .ci/publish "$TAG" "$IMAGE" target/artifacts/*
        env:
          GH_TOKEN: ${{ github.token }}
