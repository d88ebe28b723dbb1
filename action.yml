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
  directory:
    description: With "stress", the folder of the module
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
    - uses: actions/setup-go@v6
      with:
        # Stress needs the Go release of Fencepost, however old the module's own go line is.
        go-version-file: ${{ inputs.stress != '' && format('{0}/go.mod', github.action_path) || 'go.mod' }}
    - name: Stress
      if: inputs.stress != ''
      shell: bash
      env:
        PACKAGES: ${{ inputs.stress }}
        AGAINST: ${{ inputs.against }}
        BUDGET: ${{ inputs.budget }}
        DIRECTORY: ${{ inputs.directory }}
        REPORT: ${{ inputs.report }}
        GOTOOLCHAIN: auto # for a module that asks for a newer release
      run: |
        set -f
        go -C "$GITHUB_ACTION_PATH" build -o "$RUNNER_TEMP/simrun" ./cmd/simrun
        mkdir -p "$REPORT"
        flags=(--report "$(cd "$REPORT" && pwd)" --budget "$BUDGET")
        if [ -n "$AGAINST" ]; then
          # A checkout has only one commit by default.
          if ! git rev-parse --verify --quiet --end-of-options "$AGAINST^{commit}" > /dev/null; then
            git fetch --no-tags --depth=1 --end-of-options origin "${AGAINST#origin/}"
            AGAINST=$(git rev-parse FETCH_HEAD)
          fi
          flags+=(--against "$AGAINST")
        fi
        cd "$DIRECTORY"
        "$RUNNER_TEMP/simrun" stress "${flags[@]}" $PACKAGES
    - name: Check
      if: inputs.stress == ''
      shell: bash
      env:
        FILE: ${{ inputs.file }}
        REPORT: ${{ inputs.report }}
      run: go run github.com/fencepost-sim/fencepost/cmd/simrun gate "$FILE" --report "$REPORT"
    - name: Summary
      if: always()
      shell: bash
      env:
        REPORT: ${{ inputs.report }}
      run: cat "$REPORT/summary.md" >> "$GITHUB_STEP_SUMMARY"
    - uses: actions/upload-artifact@v7
      if: always()
      with:
        name: ${{ inputs.artifact }}
        path: ${{ inputs.report }}
