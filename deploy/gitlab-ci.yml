# For GitLab: include this file, or copy the job.
fencepost:
  image: golang:1.27
  script:
    # A module that requires Fencepost gets the simrun of that version, and any other project the
    # latest. Unless simrun is a tool of the module, go.sum lacks what only simrun needs.
    - |
      simrun=github.com/fencepost-sim/fencepost/cmd/simrun bin=$(mktemp -d)
      if ! grep -qs github.com/fencepost-sim/fencepost go.mod; then
        GOBIN=$bin go install $simrun@latest
      elif ! go build -o "$bin" $simrun 2> /dev/null; then
        cp go.mod "$bin"
        if [ -f go.sum ]; then cp go.sum "$bin"; fi
        GOWORK=off go build -mod=mod -modfile="$bin/go.mod" -o "$bin" $simrun
      fi
    - $bin/simrun gate --report fencepost-report
  artifacts:
    when: always
    paths: [fencepost-report]
    reports:
      junit: fencepost-report/junit.xml
