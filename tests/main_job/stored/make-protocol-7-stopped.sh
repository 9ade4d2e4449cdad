#!/usr/bin/env bash
# Generates protocol-7-stopped.tar.gz with a binary of protocol 7: make-protocol-7-stopped.sh PROGRAM. It has a backup, an
# archive, and the folders of servers that were stopped normally, with a snapshot and the later changes in sled.
set -euo pipefail
program=$(realpath "$1"); archive=$(realpath "$(dirname "$0")")/protocol-7-stopped.tar.gz; folder=$(mktemp -d)
cd "$folder"; mkdir -p stored/cold home; export HOME=$folder/home XDG_STATE_HOME=$folder/home
port() { python3 -c "import socket; s = socket.socket(); s.bind(('127.0.0.1', 0)); print(s.getsockname()[1])"; }
export MICROTOME_SERVER=http://127.0.0.1:$(port)
cat > cluster.toml <<TOML
cluster = { name = "test", population = 1, heartbeat_ms = 200 }
node.reserve = "16 MiB"
archives.cold.location = "$folder/stored/cold"
coordinators = [{ id = 1, url = "$MICROTOME_SERVER" }]
TOML
"$program" coordinator --config cluster.toml --id 1 --data-dir stored/coordinator-1 > coordinator.log 2>&1 & servers=$!
"$program" node --config cluster.toml --name node-1 --listen "127.0.0.1:$(port)" --data-dir stored/node-1 > node.log 2>&1 & servers="$servers $!"
trap 'kill -9 $servers 2> /dev/null || true' EXIT
put() { printf "$1" > "$1"; "$program" put "$1" --wait --json | python3 -c "import json, sys; print(json.load(sys.stdin)['id'])"; }
put_archived() {
  id=$(put "$1"); "$program" archive "$id"
  while [ -e "stored/node-1/materials/$id" ]; do sleep 0.2; done
}
until "$program" nodes --json 2> /dev/null | grep -q '"up"'; do sleep 0.2; done; sleep 2

held=$(put held)
curl -fsS -X PATCH --json '{"name": "held"}' "$MICROTOME_SERVER/v1/materials/$held#[1-5100]" > /dev/null
put_archived archived
"$program" backup stored/cluster.backup
"$program" hold "$held" --legal "Claim 17"
put newer; put_archived newer-archived
kill $servers; wait $servers
tar -czf "$archive" --sparse --exclude=LOCK --owner=0 --group=0 -C stored .
ls -l "$archive"; rm -rf "$folder"
