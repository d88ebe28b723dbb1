#!/usr/bin/env bash
# Runs the benchmark on throw-away servers; arguments go to the benchmark (-h lists them).
# Needs a release build of mongod (on PATH, or FENCEPOST_MONGOD) and PostgreSQL.
# BASELINE=<git revision> adds paired runs of that revision's engine.
set -euo pipefail
cd "$(dirname "$0")"
tmp=$(mktemp -d)
for bin in /usr/lib/postgresql/*/bin; do PATH=$PATH:$bin; done
postgres() ( # PostgreSQL refuses to run as root
  cd "$tmp"
  if [ "$(id -u)" = 0 ]; then runuser -u postgres -- "$(command -v "$1")" "${@:2}"; else "$@"; fi >/dev/null
)
trap '[ ! -f "$tmp/pg/postmaster.pid" ] || postgres pg_ctl -D pg -m immediate stop; rm -rf "$tmp"' EXIT

go build -o "$tmp/" . ./withmongo
if [ -n "${BASELINE:-}" ]; then
  mkdir "$tmp/old"
  git -C .. archive "$BASELINE" | tar -x -C "$tmp/old"
  cp go.mod go.sum "$tmp"
  go mod edit -replace "github.com/fencepost-sim/fencepost=$tmp/old" "$tmp/go.mod"
  go build -mod=mod -modfile "$tmp/go.mod" -o "$tmp/baseline" .
  set -- -baseline "$tmp/baseline" "$@"
fi

[ "$(id -u)" != 0 ] || chown postgres "$tmp"
postgres initdb -D pg -U postgres -A trust --no-sync
postgres pg_ctl -D pg -l pg/log -o "-c listen_addresses= -k $tmp" start
BENCH_POSTGRES_URL="postgres:///postgres?user=postgres&host=$tmp" GOGC=100 "$tmp/withmongo" "$tmp/bench" "$@"
