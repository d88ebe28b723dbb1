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
  # A change gets the main steps of .ci/long. The nightly run and a manual one get all.
  list:
    runs-on: ubuntu-latest
    outputs:
      run: ${{ steps.list.outputs.run }}
      long: ${{ steps.list.outputs.long }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        shell: bash
        run: |
          case $GITHUB_EVENT_NAME in
          push | pull_request) wanted='^(integration:.*|sweep|slow:.*|applications|search)$' ;;
          *) wanted=. ;;
          esac
          echo "run=$(.ci/run --list | jq -Rnc '[inputs]')" >> "$GITHUB_OUTPUT"
          echo "long=$(.ci/long --list | grep -E "$wanted" | grep -vx unrun | jq -Rnc '[inputs]')" >> "$GITHUB_OUTPUT"

  # What every change must pass, with the steps side by side.
  run:
    needs: list
    runs-on: ubuntu-latest
    # Above the timeout of each go test command, so that a test that hangs prints its stacks.
    timeout-minutes: 60
    container:
      image: golang:1.27
      options: --privileged # the tests of the guard need namespaces of their own
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.run) }}
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3 # installs MongoDB and Node.js
      - uses: actions/cache/restore@v6
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/fencepost/overlay
          key: go-${{ github.sha }}
          restore-keys: go-
      - uses: actions/cache@v6
        if: matrix.step == 'lint'
        with:
          path: ~/.cache/staticcheck
          key: staticcheck-${{ github.sha }}
          restore-keys: staticcheck-
      - run: .ci/run ${{ matrix.step }}
      # This step builds for both runtimes. A cache for each step would exceed the repository's quota.
      - uses: actions/cache/save@v6
        if: matrix.step == 'features'
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/fencepost/overlay
          key: go-${{ github.sha }}

  # The crash table on MongoDB's own image. It fails without Docker.
  table:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - run: go run ./cmd/simrun table --mongodb container --report table-report
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: table-report
          path: table-report

  # It needs the network, and a new advisory can fail it without any change.
  govulncheck:
    runs-on: ubuntu-latest
    container: golang:1.27
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/vulnerabilities

  long:
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 300 # likewise, for the step with the largest sum
    container:
      image: golang:1.27
      options: --privileged # the tests start containers of their own
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.long) }}
    env:
      FENCEPOST_MONGODB_IMAGE: mongo:7
      FENCEPOST_TEST_LOGS: /tmp/test-logs
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # earlier releases are built and compared
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/cache/restore@v6
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/fencepost/overlay
          key: go-${{ github.sha }}
          restore-keys: go-
      - run: .ci/long ${{ matrix.step }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: test-logs-${{ strategy.job-index }}
          path: /tmp/test-logs
          if-no-files-found: ignore
          retention-days: 3

  # Fails if some test has passed in none of the night's steps.
  unrun:
    needs: long
    if: always() && (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch')
    runs-on: ubuntu-latest
    container: golang:1.27
    env:
      FENCEPOST_TEST_LOGS: /tmp/test-logs
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/download-artifact@v7
        with:
          pattern: test-logs-*
          path: /tmp/test-logs
      - run: .ci/long unrun

  # Runs the published action on this repository.
  action:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: ./
        with:
          file: .ci/gate.yaml

  # Runs its stress mode on a module that does not require Fencepost. The flaky test is not new.
  action-stress:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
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
      - uses: actions/checkout@v7
      - uses: goreleaser/goreleaser-action@v7
        with:
          version: "~> v2"
          args: check
