# Runs the steps of .ci/run side by side: the usual ones for each change, and all of them each night.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        env:
          ALL: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '--all' || '' }}
        run: echo "steps=$(.ci/run ${ALL:+"$ALL"} --list | jq -cnR '[inputs]')" >>"$GITHUB_OUTPUT"

  step:
    needs: list
    name: ${{ matrix.step }}
    runs-on: ubuntu-latest
    # The versions of the compilers and of clang-format are Debian 12's. Tests of full and failing disks mount file systems.
    # Other tests mount overlays in /tmp, which therefore must not be on the container's own overlay.
    container:
      image: debian:12
      options: --privileged --init --volume /tmp
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # some tests build earlier releases
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # Debian 12 has no micromamba, which installs Kubernetes, Helm, S3 servers and other compilers, and its Go is too old for Testcontainers.
      - if: contains(fromJSON('["deploy", "scenarios", "chart", "oldest", "musl", "toolchains"]'), matrix.step)
        uses: mamba-org/setup-micromamba@v2
        with: {init-shell: none, generate-run-shell: false}
      - if: matrix.step == 'deploy'
        uses: actions/setup-go@v5
        with: {go-version: "1.24", cache: false}
      - run: .ci/run ${{ matrix.step }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.step }}
          path: |
            build/ci
            build/*/*-logs

  # The README's commands as an ordinary user, on Debian 13 and on real arm64, which reorders memory accesses as no emulator does.
  platform:
    name: ${{ matrix.image }} on ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    container:
      image: ${{ matrix.image }}
      options: --privileged --init
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - {runner: ubuntu-24.04, image: "debian:13"}
          - {runner: ubuntu-24.04-arm, image: "debian:13"}
          - {runner: ubuntu-24.04-arm, image: "debian:12", steps: gcc cluster}
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git passwd sudo
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: useradd --create-home tester && echo 'tester ALL=NOPASSWD:ALL' >/etc/sudoers.d/tester && chown -R tester .
      - run: sudo -u tester sh -c 'conf/deps.sh && make demo CC=gcc WERROR=1 && make -j4 check CC=gcc WERROR=1'
      # `make check` leaves out the tests that tests/slow.txt marks as medium, and the step gcc has them.
      - if: ${{ !matrix.steps }}
        run: sudo -u tester sh -c 'make -j4 unit-bins CC=gcc WERROR=1 && tests/run --build build/release --speed medium'
      - if: matrix.steps
        run: sudo -u tester .ci/run ${{ matrix.steps }}

  # The README's commands on the other supported distributions. Their images change without us, so only the nightly run has them.
  distribution:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    name: ${{ matrix.image }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        image: ["ubuntu:22.04", "ubuntu:24.04", "ubuntu:rolling", "fedora:latest", "archlinux:latest", "alpine:latest"]
    steps:
      - uses: actions/checkout@v4
      - run: |
          docker run --rm --init --volume /tmp --volume "$PWD:/penstock" --workdir /penstock ${{ matrix.image }} sh -ec '
            if command -v pacman; then pacman -Syu --noconfirm; fi
            conf/deps.sh
            make demo
            make check'
