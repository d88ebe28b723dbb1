name: ci
on:
  push:
  pull_request:
  schedule:
    - cron: "17 3 * * 1"

permissions:
  contents: read

jobs:
  # What every change must pass, as developers run it locally.
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 45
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

  list:
    runs-on: ubuntu-latest
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@v6
      - id: list
        run: echo "jobs=$(.ci/long | cut -d ' ' -f 1 | jq -Rnc '[inputs]')" >> "$GITHUB_OUTPUT"

  long:
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 45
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
