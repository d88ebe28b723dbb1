#!/usr/bin/env bash
# Records what the checked-out tree stores, in testdata/COMMIT. Needs redis-server, PostgreSQL and
# an empty MongoDB replica set.
# Usage: FENCEPOST_TEST_MONGODB_URI=... tests/stored/record.sh
set -euo pipefail
cd "$(dirname "$0")"
: "${FENCEPOST_TEST_MONGODB_URI:?must name an empty replica set}"
FIXTURES=$PWD/testdata/$(git rev-parse --short=8 HEAD)
export FIXTURES
mkdir "$FIXTURES"
cp app_test.go features_app_test.go testdata/recorder
trap 'rm "$FIXTURES"/../recorder/*app_test.go' EXIT
go test -vet=off -count=1 -timeout=2m ./testdata/recorder

cd ../..
mkdir "$FIXTURES/runs"
go run ./cmd/simrun --scenario crash-after-side-effect --quiet --save "$FIXTURES/runs/crash-after-side-effect.txt"
gzip "$FIXTURES"/runs/*.txt

# The applications fail in both runs, which write their known lines and then keep their plans.
for setting in FENCEPOST_APPROVE=known FENCEPOST_KEEP=1; do
  env "$setting" go run ./cmd/simrun test -count=1 ./tests/harness/replay -run '^TestUpgrade$' -record > /dev/null || true
  mkdir -p "$FIXTURES/applications"
  cp -R tests/harness/replay/testdata/simtest/TestUpgrade-* "$FIXTURES/applications"
  rm -r tests/harness/replay/testdata/simtest/TestUpgrade-*
done
