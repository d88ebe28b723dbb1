# For GitHub: a search on eight machines, every night. Copy it to .github/workflows.
name: search
on:
  schedule:
    - cron: "0 3 * * *"

permissions:
  contents: read

jobs:
  shard:
    runs-on: ubuntu-latest
    strategy:
      matrix:
        shard: [0, 1, 2, 3, 4, 5, 6, 7]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - run: go run github.com/fencepost-sim/fencepost/cmd/simrun explore --runs 1000000 --shard ${{ matrix.shard }}/8 > shard-${{ matrix.shard }}.json
      - uses: actions/upload-artifact@v7
        with:
          name: shard-${{ matrix.shard }}
          path: shard-${{ matrix.shard }}.json

  merge:
    needs: shard
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - run: go run github.com/fencepost-sim/fencepost/cmd/simrun merge shard-*.json
