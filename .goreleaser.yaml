# A release: both commands for Linux and macOS. .github/workflows/release.yml runs it when a tag is
# pushed. "goreleaser check" checks this file, "goreleaser build --snapshot" tries it.
version: 2
project_name: simrun

before:
  hooks:
    # The program must say the version of the tag.
    - sh -c '{{ if .IsSnapshot }}true{{ else }}go run ./cmd/simrun version | grep -F "simrun {{ .Tag }} "{{ end }}'

builds:
  - &command
    id: simrun
    main: ./cmd/simrun
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    goos: [linux, darwin]
    goarch: [amd64, arm64]
    mod_timestamp: "{{ .CommitTimestamp }}" # the same source gives the same bytes
  - <<: *command
    id: fencepost
    main: ./cmd/fencepost
    binary: fencepost

archives:
  - files: [LICENSE, README.md, CHANGELOG.md]

checksum:
  name_template: checksums.txt

changelog:
  disable: true # CHANGELOG.md is written for people

release:
  draft: true # somebody looks through it, and adds what the changelog says
