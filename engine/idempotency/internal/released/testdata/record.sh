#!/usr/bin/env bash
# Records what a release stores. Needs redis-server, PostgreSQL and an empty MongoDB replica set.
# Usage: FENCEPOST_TEST_MONGODB_URI=... record.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")"
export FIXTURES=$PWD/$1
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
git -C "$(git rev-parse --show-toplevel)" archive "$1" | tar -x -C "$tree"
recorder=$tree/engine/idempotency/recorder
mkdir -p "$FIXTURES" "$recorder"
cp ../app_test.go record_test.go "$recorder"
case $1 in
d7c17bf | 8c02526 | 0182653d) ;;
*)
	cp ../features_app_test.go record_features_test.go "$recorder"
	cp -r ../../../../../internal/samplecodec "$tree/internal"
	;;
esac
cd "$recorder"
if [ "$1" = 8c02526 ]; then # it has these names in subpackages only
	sed -E -i 's/idempotency\.(Do|JSON|Webhook|Delivery|SagaStep|Step|Phase)\b/once.\1/g
		s/idempotency\.Handler/engineidem.Handler/; s/durable\.PgxHandler/enginepg.PgxHandler/
		s|^(.*)/httpidem"|&\n\1/once"\n\1/engineidem"\n\1/enginepg"|' app_test.go
fi
go test -vet=off -count=1 -timeout=1m .
