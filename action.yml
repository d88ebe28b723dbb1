name: Fencepost
description: Deterministic simulation testing and fault injection for Go
inputs:
  file:
    description: What to check, as "simrun gate --init" writes it
    default: fencepost.yaml
  stress:
    description: Packages for "simrun stress", such as ./..., in place of the file. The module needs no Fencepost.
    default: ""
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
        go-version-file: go.mod
    - name: Stress
      if: inputs.stress != ''
      shell: bash
      env:
        PACKAGES: ${{ inputs.stress }}
        REPORT: ${{ inputs.report }}
      run: |
        set -f
        GOTOOLCHAIN=auto go -C "$GITHUB_ACTION_PATH" build -o "$RUNNER_TEMP/simrun" ./cmd/simrun
        GOTOOLCHAIN=$(GOTOOLCHAIN=auto go -C "$GITHUB_ACTION_PATH" env GOVERSION)+auto "$RUNNER_TEMP/simrun" stress --report "$REPORT" $PACKAGES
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
