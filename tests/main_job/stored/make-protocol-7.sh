#!/usr/bin/env bash
# Generates protocol-7.tar.gz with a binary of protocol 7: make-protocol-7.sh PROGRAM. The servers are killed at the end,
# so the log is applied again when the data is opened.
set -euo pipefail
program=$(realpath "$1"); archive=$(realpath "$(dirname "$0")")/protocol-7.tar.gz; folder=$(mktemp -d)
cd "$folder"; mkdir stored home join; export HOME=$folder/home XDG_STATE_HOME=$folder/home
port() { python3 -c "import socket; s = socket.socket(); s.bind(('127.0.0.1', 0)); print(s.getsockname()[1])"; }
export MICROTOME_SERVER=http://127.0.0.1:$(port)
cat > cluster.toml <<TOML
cluster = { name = "test", population = 1, heartbeat_ms = 200 }
node.reserve = "16 MiB"
auth.secret = "stored by protocol 7"
coordinators = [{ id = 1, url = "$MICROTOME_SERVER" }]
TOML
cat > join/pipeline.toml <<'TOML'
name = "join"
version = "1.0.0"
description = "Joins its inputs"
kind = "process"
command = ["/bin/sh", "-c", "cat $MICROTOME_INPUTS/*.txt > $MICROTOME_OUTPUTS/joined.txt"]
inputs = { min = 1, max = 2 }
TOML
"$program" coordinator --config cluster.toml --id 1 --data-dir stored/coordinator-1 > coordinator.log 2>&1 & servers=$!
"$program" node --config cluster.toml --name node-1 --listen "127.0.0.1:$(port)" --data-dir stored/node-1 > node.log 2>&1 & servers="$servers $!"
trap 'kill -9 $servers 2> /dev/null || true' EXIT
export MICROTOME_TOKEN=$("$program" token --config cluster.toml)
field() { python3 -c "import json, sys; print(json.load(sys.stdin)$1)"; }
api() { curl -fsS -H "Authorization: Bearer $MICROTOME_TOKEN" "$MICROTOME_SERVER$1" ${2:+--json "$2"}; }
put() { printf "$2" > "$2.txt"; "$program" put "$2.txt" --space "$1" --key "$2.txt" --wait --json | field "['id']"; }
result() {
  run=$(api /v1/runs "{\"pipeline\": \"join\", \"inputs\": [$1]}" | field "['id']")
  until api "/v1/runs/$run" | field "['outputs'][0]['material']" 2> /dev/null; do sleep 0.2; done
}
until "$program" nodes --json 2> /dev/null | grep -q '"up"'; do sleep 0.2; done; sleep 2

"$program" pipeline install join
first=$(put study first); second=$(put clinic second); gone=$(put study gone)
joined=$(result "\"$first\", \"$second\""); orphan=$(result "\"$gone\"")
"$program" rm "$gone"
while api "/v1/materials/$gone" > /dev/null 2>&1; do sleep 0.2; done
member=$("$program" token --config cluster.toml --role member --space study --expires-in 30000d)
cat > stored/made.json <<JSON
{ "second": "$second", "joined": "$joined", "orphan": "$orphan", "member": "$member",
  "viewer": "$("$program" token --config cluster.toml --material "$first" --expires-in 30000d)", "first": "$first",
  "link": $(api /v1/shares '{"target": {"space": "study"}, "expires_in_s": 2592000000}'),
  "key": $(MICROTOME_TOKEN=$member api /v1/shares '{"target": {"space": "study"}, "s3": "read", "expires_in_s": 2592000000}') }
JSON
kill -9 $servers; wait $servers || true
tar -czf "$archive" --sparse --exclude=LOCK --exclude=packages --owner=0 --group=0 -C stored .
ls -l "$archive"; rm -rf "$folder"
