name: Fencepost
description: Deterministic simulation testing and fault injection for Go
inputs:
  file:
    description: What to check, as "simrun gate --init" writes it
    default: fencepost.yaml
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
    - name: Check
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
