#!/usr/bin/env bash
# Generates 0.8.0.tar.gz with the program of commit 4e9b9e8c: make-0.8.0.sh PROGRAM. Needs curl and Python.
# It has the folders of 'serve' and of its standby after a crash and after a normal stop, a backup, and what the API
# answered. The standby's node has a credential of its own, and never had the secret.
set -euo pipefail
program=$(realpath "$1")
archive=$(realpath "$(dirname "$0")")/0.8.0.tar.gz
folder=$(mktemp -d)
cd "$folder"
mkdir -p stored/stopped stored/files stored/slides home
export HOME=$folder/home XDG_STATE_HOME=$folder/home MICROTOME_NODE_RESERVE='16 MiB'
secret='stored by version 0.8.0'

port() { python3 -c "import socket; s = socket.socket(); s.bind(('127.0.0.1', 0)); print(s.getsockname()[1])"; }
field() { python3 -c "import json, sys; print(json.load(sys.stdin)$1)"; }
api() { curl -fsS -H "Authorization: Bearer $MICROTOME_TOKEN" "$MICROTOME_SERVER$1" ${2:+--json "$2"}; }
at_standby() { MICROTOME_SERVER=$standby "$@"; }
with_secret() { MICROTOME_AUTH_SECRET=$secret "$program" "$@"; }
await() { until api "$1" 2> /dev/null | grep "$2" > /dev/null; do sleep 0.2; done; }
put() {
  echo "the text of $1" > "stored/files/$1"
  "$program" put "stored/files/$1" "${@:2}" --wait --json | field "['id']"
}
# Writes a slide of this name and shade of red into the served folder, annotates it, and prints its id.
add_slide() {
  python3 - "stored/slides/$1" "$2" <<'PYTHON'
import struct, sys, zlib
def chunk(kind, data):
    return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))
rows = (b"\0" + bytes([int(sys.argv[2]), 80, 140]) * 320) * 240
header = chunk(b"IHDR", struct.pack(">IIBBBBB", 320, 240, 8, 2, 0, 0, 0))
open(sys.argv[1], "wb").write(b"\x89PNG\r\n\x1a\n" + header + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b""))
PYTHON
  sleep 6
  "$program" spaces scan slides >&2
  id=$(api "/v1/spaces/slides/files?prefix=$1" | field "['items'][0]['material']")
  feature='{"type": "Feature", "geometry": {"type": "Point", "coordinates": ['$2', 20]}}'
  api "/v1/materials/$id/annotations" '{"changes": [{"id": "a", "feature": '"$feature"'}]}' >&2
  echo "$id"
}
answers() {
  local all=
  for path in "$@"; do all="${all:+$all,} \"/v1/$path\": $(api "/v1/$path")"; done
  echo "{$all}"
}
start() {
  MICROTOME_AUTH_SECRET=$secret "$program" serve stored/slides --data stored/stopped/serve \
    --listen "${MICROTOME_SERVER#http://}" --no-browser 2>> servers.log &
  servers=$!
  MICROTOME_AUTH_SECRET=$secret "$program" coordinators serve --config standby.toml --id 1 \
    --data-dir stored/stopped/standby-coordinator 2>> servers.log &
  servers="$servers $!"
  at_standby await /v1/users admin
  [[ -e key ]] || at_standby "$program" nodes keys add > key
  MICROTOME_NODE_ADMISSION_KEY_FILE=key "$program" nodes serve --config standby.toml --name node-1 --listen "$node" \
    --data-dir stored/stopped/standby-node 2>> servers.log &
  servers="$servers $!"
  await '/v1/nodes/candidates?size=1' http
  at_standby await '/v1/nodes/candidates?size=1' http
  sleep 2
}

export MICROTOME_SERVER=http://127.0.0.1:$(port) MICROTOME_NODE_NAME=node-1
standby=http://127.0.0.1:$(port)
node=127.0.0.1:$(port)
cat > standby.toml <<TOML
cluster = { name = "test", population = 1, heartbeat_ms = 200 }
coordinators = [{ id = 1, url = "$standby" }]
TOML
trap 'kill -9 $servers 2> /dev/null || true' EXIT
export MICROTOME_TOKEN=$(with_secret cluster token)
start

api /v1/users '{"name": "senior", "password": "a long password", "administrator": true}'
verified=$(add_slide verified.png 180)
await "/v1/materials/$verified" blake3
printf 'slide,grade,age\nverified.png,G2,61\n' > clinical.csv
"$program" materials attach clinical.csv --space slides
# Only this upload creates the space.
put linked.txt --space drop --key linked.txt
link=$("$program" shares add drop --for 30d)
api /v1/teams '{"name": "Histology", "administrator": "senior"}'
"$program" cases add Histology S26-01234
held=$(put held.txt --case case-1)
"$program" materials hold --case case-1 --legal "Claim 17"
trashed=$(put trashed.txt --space drop --key trashed.txt)
"$program" materials trash "$trashed"
"$program" cluster replicate --all --to "$standby" --to-token "$MICROTOME_TOKEN"
paths=(shares spaces/drop cases/case-1 "materials/"{"$held","$trashed","$verified","$verified/annotations"})
sleep 2
standby_answers=$(at_standby answers "${paths[@]}")

# A node without a place for hashes verifies nothing.
hashes=serve/node/sources/hashes
mv "stored/stopped/$hashes" hashes
touch "stored/stopped/$hashes"
unverified=$(add_slide unverified.png 170)
with_secret cluster backup stored/cluster.backup
served_answers=$(answers "${paths[@]}" "materials/$unverified/annotations")
kill -9 $servers
wait $servers || true
cp -a stored/stopped stored/killed
start
api "/v1/materials/$unverified" | grep -v blake3
kill $servers
wait $servers
for state in stopped killed; do
  rm "stored/$state/$hashes"
  cp -a hashes "stored/$state/$hashes"
done
python3 -m json.tool > stored/made.json <<JSON
{"at": $(date +%s), "slides": "$folder/stored/slides", "link": "${link#"$MICROTOME_SERVER"}",
 "verified": "$verified", "unverified": "$unverified", "held": "$held", "trashed": "$trashed",
 "served": $served_answers, "standby": $standby_answers}
JSON
# This format keeps the slides' exact times.
tar -czf "$archive" --format=posix --sparse --exclude=LOCK --owner=0 --group=0 -C stored .
ls -l "$archive"
rm -rf "$folder"
