name: ci
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

# A new push cancels the run of the previous one, but not the nightly run.
concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

permissions:
  contents: read

jobs:
  # What every change must pass, as developers run it locally.
  run:
    runs-on: ubuntu-latest
    # Above the sum of the timeouts of its go test commands, so that a test that hangs prints its
    # stacks, and the later steps still run.
    timeout-minutes: 150
    container: golang:1.26
    steps:
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2 # installs MongoDB
      - uses: actions/cache@v4
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/fencepost/overlay
          key: go-${{ github.sha }}
          restore-keys: go-
      - run: .ci/run

  # It needs the network, and a new advisory can fail it without any change.
  govulncheck:
    runs-on: ubuntu-latest
    container: golang:1.26
    steps:
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/vulnerabilities

  # A change gets the main jobs of .ci/long. The nightly run and a manual one get all.
  list:
    runs-on: ubuntu-latest
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@v6
      - id: list
        shell: bash
        run: |
          case $GITHUB_EVENT_NAME in
          push | pull_request) jobs='["simrun", "engine", "harness", "applications"]' ;;
          *) jobs=$(.ci/long | grep -v '^ ' | jq -Rnc '[inputs]') ;;
          esac
          echo "jobs=$jobs" >> "$GITHUB_OUTPUT"

  long:
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 300 # likewise, for the job with the largest sum
    container:
      image: golang:1.26
      options: --privileged # the tests start containers of their own
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.list.outputs.jobs) }}
    env:
      FENCEPOST_MONGODB_IMAGE: mongo:8
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # earlier releases are built and compared
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      # All start from the cache of the job "run". One for each would exceed the repository's quota.
      - uses: actions/cache/restore@v4
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/fencepost/overlay
          key: go-${{ github.sha }}
          restore-keys: go-
      - run: .ci/long ${{ matrix.job }}

  # Runs the published action on this repository.
  action:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: ./
        with:
          file: .ci/gate.yaml

  # Runs its stress mode on a module that does not require Fencepost. The flaky test is not new.
  action-stress:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - run: echo '// A change.' >> examples/flaky/pool.go
      - uses: ./
        with:
          stress: ./...
          directory: examples/flaky
          against: HEAD
          budget: 20s
          artifact: fencepost-stress

  # Validates the GoReleaser configuration.
  release:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: goreleaser/goreleaser-action@v6
        with:
          version: "~> v2"
          args: check
