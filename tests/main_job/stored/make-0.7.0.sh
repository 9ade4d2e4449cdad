#!/usr/bin/env bash
# Generates 0.7.0.tar.gz with the program of commit 1a36014b: make-0.7.0.sh PROGRAM. Needs age, curl and Python.
# It has the servers' folders after a crash and after a normal stop, a backup, and what the API answered.
set -euo pipefail
program=$(realpath "$1")
archive=$(realpath "$(dirname "$0")")/0.7.0.tar.gz
folder=$(mktemp -d)
cd "$folder"
mkdir -p stored/stopped/cold stored/files home
export HOME=$folder/home XDG_STATE_HOME=$folder/home

port() { python3 -c "import socket; s = socket.socket(); s.bind(('127.0.0.1', 0)); print(s.getsockname()[1])"; }
field() { python3 -c "import json, sys; print(json.load(sys.stdin)$1)"; }
api() { curl -fsS -H "Authorization: Bearer $MICROTOME_TOKEN" "$MICROTOME_SERVER$1" ${2:+--json "$2"} "${@:3}"; }
put() { "$program" put "stored/files/$1" "${@:2}" --wait --json | field "['id']"; }
start() {
  "$program" coordinators serve --config cluster.toml --id 1 --data-dir stored/stopped/coordinator 2>> servers.log &
  servers=$!
  "$program" nodes serve --config cluster.toml --name node-1 --listen "$node" \
    --data-dir stored/stopped/disk-1 --data-dir stored/stopped/disk-2 2>> servers.log &
  servers="$servers $!"
  until api '/v1/nodes/candidates?size=1' 2> /dev/null | grep -q http; do sleep 0.2; done
  sleep 2
}

export MICROTOME_SERVER=http://127.0.0.1:$(port)
node=127.0.0.1:$(port)
age-keygen -o stored/test.key
cat > cluster.toml <<TOML
cluster = { name = "test", population = 1, heartbeat_ms = 200 }
node.reserve = "16 MiB"
auth.secret = "stored by version 0.7.0"
archives.cold = { location = "$folder/stored/stopped/cold", encryption_key_file = "$folder/stored/test.key" }
coordinators = [{ id = 1, url = "$MICROTOME_SERVER" }]
TOML
python3 - <<'PYTHON'
import struct, zlib
def chunk(kind, data):
    return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))
for red, name in [(180, "files/S26-01234_A1_HE"), (170, "S26-01234_A2_HE")]:
    rows = (b"\0" + bytes([red, 80, 140]) * 320) * 240
    header = chunk(b"IHDR", struct.pack(">IIBBBBB", 320, 240, 8, 2, 0, 0, 0))
    open(f"stored/{name}.png", "wb").write(b"\x89PNG\r\n\x1a\n" + header + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b""))
PYTHON
trap 'kill -9 $servers 2> /dev/null || true' EXIT
export MICROTOME_TOKEN=$("$program" cluster token --config cluster.toml)
start

api /v1/users '{"name": "reader", "password": "a long password"}'
api /v1/users '{"name": "senior", "password": "a long password", "administrator": true}'
MICROTOME_TOKEN=$(api /v1/login '{"name": "senior", "password": "a long password"}' | field "['access_token']")
"$program" teams add Histology
"$program" teams add-member Histology reader
"$program" cases intake Histology --example S26-01234_A1_HE.png --accession S26-01234 --space scans
slide=$(put S26-01234_A1_HE.png --space scans)
until api "/v1/materials/$slide" | grep -q '"case":"case-1"'; do sleep 0.2; done
"$program" cases assign S26-01234 reader --priority urgent --expect 2
"$program" cases notes S26-01234 --add "Recut ordered" --to reader

# Enough entries for a snapshot, of a kind that the audit log leaves out. What follows is only in the log and in sled.
api "/v1/me/notices/999#[1-5100]" "" -X DELETE
ls stored/stopped/coordinator/snapshots/*.snapshot
api "/v1/materials/$slide/notes" '{"text": "Invasive?", "to": "reader"}'
"$program" cases add Histology S26-01235
"$program" cases assign S26-01235 senior
"$program" materials hold "$slide" --legal "Claim 17"
consultation=$(api /v1/cases/case-1/consultations \
  '{"expires_in_s": 86400, "hide": "nothing", "label": "Reference centre", "passcode": "135790"}')
seq 2000 > stored/files/archived.txt
archived=$(put archived.txt --space lab)
"$program" materials archive "$archived"
until api "/v1/materials/$archived" | grep -q '"replicas":\[\]'; do sleep 0.2; done
for number in 1 2 3 4 5 6; do
  echo "report $number" > "stored/files/$number.txt"
  put "$number.txt" --space lab --key "reports/$number.txt"
done
# Both disks must have files.
ls -d stored/stopped/disk-1/materials/m-* stored/stopped/disk-2/materials/m-*
sleep 2
"$program" cluster backup stored/cluster.backup --encrypt-to "$(age-keygen -y stored/test.key)"

for path in materials search/cases teams/t-1 teams/t-1/intake cases/case-1/notes "materials/$slide/"{notes,intake}; do
  answers="${answers:+$answers,} \"/v1/$path\": $(api "/v1/$path")"
done
kill -9 $servers
wait $servers || true
cp -a stored/stopped stored/killed
start
kill $servers
wait $servers
echo "{\"at\": $(date +%s), \"consultation\": $consultation, \"answers\": {$answers}}" > stored/made.json
tar -czf "$archive" --sparse --exclude=LOCK --owner=0 --group=0 -C stored .
ls -l "$archive"
rm -rf "$folder"
