name: ci
on:
  push:
  pull_request:
  schedule:
    - cron: "17 3 * * 1"

permissions:
  contents: read

jobs:
  # The full CI script, as developers run it locally.
  everything:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: golang:1.26
      options: --privileged # the tests start containers of their own
    env:
      FENCEPOST_MONGODB_IMAGE: mongo:8
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # earlier releases are built and compared
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2 # installs MongoDB
      - run: .ci/run

  # These compile everything again, so .ci/run would take over 30 minutes with them.
  builds:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container: golang:1.26
    strategy:
      matrix:
        include:
          - { script: long, go: local }
          - { script: newest, go: local }
          - { script: platforms, go: local }
          - { script: toolchain, go: go1.26.8 }
          - { script: toolchain, go: go1.27.5 }
    env:
      GOTOOLCHAIN: ${{ matrix.go }}
    steps:
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/services
      - run: .ci/${{ matrix.script }}

  # Runs the published action on this repository.
  action:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: ./
        with:
          file: .ci/gate.yaml

  # Validates the GoReleaser configuration.
  release:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: goreleaser/goreleaser-action@v6
        with:
          version: "~> v2"
          args: check

  # Real programs with known bugs, which take too long for each push.
  track-record:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container: golang:1.26
    steps:
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/services
      - run: go -C scenarios/etcd test -timeout 1h .
      - run: scenarios/etcd/test-v3.5.0
      # Its tests fail where the search finds a bug.
      - run: test "$(scenarios/wild/firsttry/search faulty | grep -c '^--- FAIL')" -ge 8
