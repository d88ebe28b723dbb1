name: Fencepost
description: Deterministic simulation testing and fault injection for Go
inputs:
  file:
    description: What to check, as "simrun gate --init" writes it
    default: fencepost.yaml
  stress:
    description: Packages for "simrun stress", such as ./..., in place of the file. The module need not require Fencepost.
    default: ""
  against:
    description: With "stress", a commit such as the base of a pull request. Only failures that it lacks fail the job.
    default: ""
  budget:
    description: With "stress", the time for the search
    default: 1m
  deployed-from:
    description: The commit in production, for tests that set DeployedFrom. With "" they keep their own.
    default: ${{ github.event.pull_request.base.sha }}
  directory:
    description: With "stress", the folder of the module, from the root of the workspace
    default: .
  gate-directory:
    description: Without "stress", the folder that has "file", from the root of the workspace
    default: .
  report:
    description: The folder for the reports
    default: fencepost-report
  artifact:
    description: The name under which that folder is uploaded. Each job of a matrix needs its own.
    default: fencepost-report
runs:
  using: composite
  steps:
    # A module that requires Fencepost gets the simrun of that version. Any other project, with or
    # without Go, gets that of the action. So does stress, which needs the Go release of Fencepost.
    - name: Choose the module
      id: module
      shell: bash
      env:
        PACKAGES: ${{ inputs.stress }}
        DIRECTORY: ${{ inputs.gate-directory }}
      run: |
        if [ -z "$PACKAGES" ] && grep -qs github.com/fencepost-sim/fencepost "$DIRECTORY/go.mod"; then
          printf 'file=%s\npinned=true\n' "$DIRECTORY/go.mod"
        else
          printf 'file=%s\npinned=false\n' "$GITHUB_ACTION_PATH/go.mod"
        fi >> "$GITHUB_OUTPUT"
    - uses: actions/setup-go@v7
      with:
        go-version-file: ${{ steps.module.outputs.file }}
        cache: false
    # The key of setup-go is that of the repository's other jobs too. The first job to finish saves
    # it, so the build with the deterministic runtime would never be kept.
    - name: Locate the caches
      id: caches
      shell: bash
      run: |
        {
          echo "version=$(go env GOVERSION)"
          echo "build=$(go env GOCACHE)"
          echo "modules=$(go env GOMODCACHE)"
          echo "action=$(cd "$GITHUB_ACTION_PATH" && find . -name '*.go' | LC_ALL=C sort | xargs cat | git hash-object --stdin)"
        } >> "$GITHUB_OUTPUT"
    - uses: actions/cache@v6
      with:
        path: |
          ${{ steps.caches.outputs.build }}
          ${{ steps.caches.outputs.modules }}
        key: fencepost-${{ runner.os }}-${{ runner.arch }}-${{ steps.caches.outputs.version }}-${{ steps.caches.outputs.action }}-${{ github.job }}-${{ hashFiles('**/go.sum') }}
    - name: Stress
      if: inputs.stress != ''
      shell: bash
      env:
        PACKAGES: ${{ inputs.stress }}
        AGAINST: ${{ inputs.against }}
        BASE_SHA: ${{ github.event.pull_request.base.sha }}
        BUDGET: ${{ inputs.budget }}
        DIRECTORY: ${{ inputs.directory }}
        REPORT: ${{ inputs.report }}
        GOTOOLCHAIN: auto # for a module that asks for a newer release
      run: |
        set -f
        go -C "$GITHUB_ACTION_PATH" build -o "$RUNNER_TEMP/simrun" ./cmd/simrun
        mkdir -p "$REPORT"
        flags=(--report "$(cd "$REPORT" && pwd)" --budget "$BUDGET")
        cd "$DIRECTORY"
        has() { git rev-parse --verify --quiet --end-of-options "$1^{commit}" > /dev/null; }
        # A pull request is checked out as a merge into its base branch, which may have moved on since
        # the event's base.sha. Only the first parent differs from it by the pull request alone.
        if [[ ${GITHUB_REF:-} == refs/pull/*/merge && $(git rev-parse HEAD 2> /dev/null) == "${GITHUB_SHA:-}" ]]; then
          case $AGAINST in
            '') ;;
            "${BASE_SHA:-$AGAINST}" | "${GITHUB_BASE_REF:-}" | "origin/${GITHUB_BASE_REF:-}")
              AGAINST=$(git cat-file commit HEAD | awk '$1 == "parent" && !found++ { print $2 }') ;;
          esac
        fi
        # A checkout has only one commit by default. A name such as HEAD~2 needs its ancestors too.
        if [ -n "$AGAINST" ] && ! has "$AGAINST"; then
          name=${AGAINST%%[~^]*}
          steps=${AGAINST#"$name"}
          if has "$name"; then name=$(git rev-parse --verify --end-of-options "$name^{commit}"); fi
          for depth in 1 2 16 256; do
            limit=()
            if [ "$(git rev-parse --is-shallow-repository)" = true ]; then limit=(--depth="$depth"); fi
            git fetch --no-tags --no-recurse-submodules "${limit[@]}" --end-of-options origin "${name#origin/}"
            AGAINST=$(git rev-parse FETCH_HEAD)$steps
            if has "$AGAINST"; then break; fi
          done
        fi
        if [ -n "$AGAINST" ]; then flags+=(--against "$AGAINST"); fi
        "$RUNNER_TEMP/simrun" stress "${flags[@]}" $PACKAGES
    # A crash table starts its own Redis and PostgreSQL, from the programs of these packages.
    - name: Install the servers
      if: inputs.stress == '' && runner.os == 'Linux'
      shell: bash
      env:
        FILE: ${{ inputs.file }}
        DIRECTORY: ${{ inputs.gate-directory }}
      run: |
        cd "$DIRECTORY"
        names() { grep -qsE "^[^#]*\b$1[\"']?[[:space:]]*:" -- "$FILE"; }
        missing=()
        if names redis-env && [ -z "${FENCEPOST_REDIS_SERVER:-}$(command -v redis-server valkey-server)" ]; then
          missing+=(redis-server)
        fi
        if names postgres-env && [ -z "${FENCEPOST_POSTGRES_BIN:-}$(command -v postgres)$(compgen -G '/usr/lib/postgresql/*/bin/postgres')" ]; then
          missing+=(postgresql)
        fi
        if [ ${#missing[@]} -gt 0 ]; then
          as_root=(env)
          if [ "$(id -u)" != 0 ]; then as_root=(sudo env); fi
          "${as_root[@]}" apt-get update -qq
          "${as_root[@]}" DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
        fi
    - name: Check
      if: inputs.stress == ''
      shell: bash
      env:
        FILE: ${{ inputs.file }}
        PINNED: ${{ steps.module.outputs.pinned }}
        DEPLOYED_FROM: ${{ inputs.deployed-from }}
        BASE_SHA: ${{ github.event.pull_request.base.sha }}
        DIRECTORY: ${{ inputs.gate-directory }}
        REPORT: ${{ inputs.report }}
      run: |
        mkdir -p "$REPORT"
        REPORT=$(cd "$REPORT" && pwd)
        cd "$DIRECTORY"
        if [ -n "$DEPLOYED_FROM" ] && git grep --quiet DeployedFrom -- ':/*_test.go' 2> /dev/null; then
          # As above, the first parent of the merge differs from it by the pull request alone.
          if [[ $DEPLOYED_FROM == "$BASE_SHA" && ${GITHUB_REF:-} == refs/pull/*/merge && $(git rev-parse HEAD) == "${GITHUB_SHA:-}" ]]; then
            DEPLOYED_FROM=$(git cat-file commit HEAD | awk '$1 == "parent" && !found++ { print $2 }')
          fi
          limit=()
          if [ "$(git rev-parse --is-shallow-repository)" = true ]; then limit=(--depth=1); fi
          # If the fetch fails, the test says what to do.
          if ! git rev-parse --verify --quiet --end-of-options "$DEPLOYED_FROM^{commit}" > /dev/null &&
            git fetch --no-tags --no-recurse-submodules "${limit[@]}" --end-of-options origin "${DEPLOYED_FROM#origin/}"; then
            DEPLOYED_FROM=$(git rev-parse FETCH_HEAD)
          fi
          # The simrun of an earlier release has no such flag, and ignores the variable.
          export FENCEPOST_DEPLOYED_FROM=$DEPLOYED_FROM
        fi
        simrun=github.com/fencepost-sim/fencepost/cmd/simrun
        if [ "$PINNED" = false ]; then
          go -C "$GITHUB_ACTION_PATH" build -o "$RUNNER_TEMP/simrun" ./cmd/simrun
        elif ! go build -o "$RUNNER_TEMP/simrun" $simrun 2> /dev/null; then
          # Unless simrun is a tool of the module, go.sum lacks what only simrun needs. A copy gets it.
          cp go.mod "$RUNNER_TEMP/simrun.mod"
          if [ -f go.sum ]; then cp go.sum "$RUNNER_TEMP/simrun.sum"; fi
          GOWORK=off go build -mod=mod -modfile="$RUNNER_TEMP/simrun.mod" -o "$RUNNER_TEMP/simrun" $simrun
        fi
        "$RUNNER_TEMP/simrun" gate "$FILE" --report "$REPORT"
    - name: Summary
      if: always()
      shell: bash
      env:
        REPORT: ${{ inputs.report }}
      run: |
        if [ -f "$REPORT/summary.md" ]; then
          cat "$REPORT/summary.md"
        else
          echo "## Fencepost: ❌ failed before it could write a report. The job's log has the cause."
        fi >> "$GITHUB_STEP_SUMMARY"
    - uses: actions/upload-artifact@v7
      if: always()
      with:
        name: ${{ inputs.artifact }}
        path: ${{ inputs.report }}
