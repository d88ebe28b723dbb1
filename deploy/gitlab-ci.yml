# For GitLab: include this file, or copy the job.
fencepost:
  image: golang:1.27
  script:
    - go run github.com/fencepost-sim/fencepost/cmd/simrun gate --report fencepost-report
  artifacts:
    when: always
    paths: [fencepost-report]
    reports:
      junit: fencepost-report/junit.xml
