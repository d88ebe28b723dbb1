# For GitHub: a nightly search of your simtest tests on eight machines. Copy it to .github/workflows.
name: simtest
on:
  schedule:
    - cron: "0 3 * * *"

permissions:
  contents: read

jobs:
  shard:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [0, 1, 2, 3, 4, 5, 6, 7]
    env:
      FENCEPOST_SHARD: ${{ matrix.shard }}/8
      FENCEPOST_SEED: ${{ github.run_number }}
      FENCEPOST_LONG: "true"
      FENCEPOST_BUDGET: 10m # for each test
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - run: go tool simrun test -timeout 5h ./...
