#!/usr/bin/env bash
# Generates 0.9.0.tar.gz with the program of commit 8774cc5c: make-0.9.0.sh PROGRAM. Needs curl and Python.
# It has the folders of 'serve' and of its standby after a crash and after a normal stop, a backup, and what the API
# answered.
set -euo pipefail
program=$(realpath "$1")
archive=$(realpath "$(dirname "$0")")/0.9.0.tar.gz
folder=$(mktemp -d)
cd "$folder"
mkdir -p stored/stopped stored/files stored/slides home
export HOME=$folder/home XDG_STATE_HOME=$folder/home MICROTOME_NODE_RESERVE='16 MiB'
secret='stored by version 0.9.0'

port() { python3 -c "import socket; s = socket.socket(); s.bind(('127.0.0.1', 0)); print(s.getsockname()[1])"; }
field() { python3 -c "import json, sys; print(json.load(sys.stdin)$1)"; }
api() { curl -fsS -H "Authorization: Bearer $MICROTOME_TOKEN" "$MICROTOME_SERVER$1" ${2:+--json "$2"}; }
at_standby() { MICROTOME_SERVER=$standby "$@"; }
with_secret() { MICROTOME_AUTH_SECRET=$secret "$program" "$@"; }
log_in() { api /v1/login '{"name": "senior", "password": "a long password"}' | field "['access_token']"; }
replicate() { "$program" cluster replicate --all --to "$standby" --to-token "$operator"; }
await() { until api "$1" 2> /dev/null | grep "$2" > /dev/null; do sleep 0.2; done; }
# Stores NAME.txt, and sets the variable NAME to its id.
put() {
  echo "the text of $1.txt" > "stored/files/$1.txt"
  id=$("$program" put "stored/files/$1.txt" "${@:2}" --wait --json | field "['id']")
  printf -v "$1" %s "$id"
  ids+="\"$1\": \"$id\", "
}
# Writes a slide with a block of tissue in this shade of red on its left half.
write_slide() {
  python3 - "$1" "$2" <<'PYTHON'
import struct, sys, zlib
def chunk(kind, data):
    return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))
rows = (b"\0" + bytes([int(sys.argv[2]), 80, 140]) * 160 + bytes([244, 242, 244]) * 160) * 240
header = chunk(b"IHDR", struct.pack(">IIBBBBB", 320, 240, 8, 2, 0, 0, 0))
open(sys.argv[1], "wb").write(b"\x89PNG\r\n\x1a\n" + header + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b""))
PYTHON
}
# Draws the annotation NAME of the class Tumour on the served slide, from LEFT to RIGHT.
outline() {
  local corners="[[[$2, 20], [$3, 20], [$3, 120], [$2, 120], [$2, 20]]]"
  local properties='{"name": "'$1'", "classification": {"name": "Tumour"}}'
  local feature='{"type": "Feature", "properties": '$properties', "geometry": {"type": "Polygon", "coordinates": '$corners'}}'
  api "/v1/materials/$served/annotations" '{"changes": [{"id": "'$1'", "feature": '"$feature${4:+, $4}"'}]}'
}
answers() {
  local all=
  for path in "$@"; do
    answer=$(api "/v1/$path") || exit
    all="${all:+$all,} \"/v1/$path\": $answer"
  done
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
cluster = { name = "test", population = 1, heartbeat_ms = 200, keep_deleted = "14d" }
coordinators = [{ id = 1, url = "$standby" }]
TOML
trap 'kill -9 $servers 2> /dev/null || true' EXIT
operator=$(with_secret cluster token)
export MICROTOME_TOKEN=$operator
write_slide stored/slides/served.png 180
write_slide stored/files/consulted.png 170
start
grep keep_deleted stored/stopped/serve/cluster.toml

api /v1/users '{"name": "senior", "password": "a long password", "administrator": true}'
MICROTOME_TOKEN=$(log_in)
"$program" teams add Histology
for number in 1 2 3 4; do "$program" cases add Histology "S26-0000$number"; done

# An erasure.
put erased --case case-4
"$program" cases notes case-4 --add "Asked for erasure"
"$program" materials erase --case case-4

# The served slide, with described columns and the results of regions. One outline is edited after its run.
await /v1/spaces/slides/files served.png
served=$(api /v1/spaces/slides/files | field "['items'][0]['material']")
await "/v1/materials/$served" blake3
printf 'slide,grade,age,weight\nserved.png,G2,61,-999\n' > clinical.csv
"$program" materials attach clinical.csv --space slides
"$program" materials columns weight --space slides --type number --missing -999
outline kept 20 120
outline edited 130 230
"$program" run tissue --space slides --class Tumour --each-annotation --param mpp=8 --follow
outline edited 130 250 '"replaces": 2'

# The trash of 24 hours, and the trash of keep_deleted with a file, an overwritten file and a case. The standby gets
# them first, so that it keeps them in a trash of its own.
put trashed --space lab
put removed --space lab
put overwritten --space lab --path report.txt
put of_removed_case --case case-3
put removed_then_held --space evidence
"$program" cases notes case-3 --add "Recut ordered"
replicate
"$program" materials trash "$trashed"
"$program" rm "$removed"
put newer --space lab --path report.txt
"$program" cases rm case-3

# Holds of files and of places. The held space has a file in the trash.
put held_until --space lab
"$program" materials hold "$held_until" --until 10y
put held_legally --space lab --expires-in 3d
"$program" materials hold "$held_legally" --legal "Claim 17"
put of_held_case --case case-2
"$program" materials hold --case case-2 --legal "Claim 18"
put of_held_space --space evidence
"$program" rm "$removed_then_held"
"$program" materials hold --space evidence --legal "Claim 19"

# Expiries of a file, of an unread file, of a space and of a case.
put expiring --space lab --expires-in 3d
put idle --space lab --idle 3d
"$program" spaces set scratch --expires-in 3d
put of_expiring_space --space scratch
"$program" cases set case-1 --expires-in 10y
consulted=$("$program" put stored/files/consulted.png --case case-1 --wait --json | field "['id']")
await "/v1/materials/$consulted" '"content"'

# Links of each kind. A guest link lasts 15 minutes at most, so these come last.
put linked --space drop
links=$(cat <<JSON
"link": $("$program" shares add drop --for 10d --json),
"revoked_link": $("$program" shares add drop --for 10d --json | tee revoked.json),
"key_pair": $("$program" shares add-key drop --for 10d --json),
"consultation": $(api /v1/cases/case-1/consultations \
  '{"expires_in_s": 864000, "hide": "nothing", "label": "Reference centre", "passcode": "135790"}'),
"guest_link": $(api "/v1/materials/$linked/guest-links" '{"expires_in_s": 900}'),
"material_token": "$(with_secret cluster token --material "$linked" --expires-in 10d)"
JSON
)
"$program" shares rm "$(field "['id']" < revoked.json)"

sleep 3
replicate
paths=(materials deletions holds holds/materials shares runs batches/batch-1 cases/case-{1,2}
  cases/case-1/consultations spaces/{lab,evidence,scratch,drop} "materials/"{"$trashed","$served/"{annotations,analyses}})
standby_token=$(MICROTOME_TOKEN=$operator at_standby log_in)
standby_answers=$(MICROTOME_TOKEN=$standby_token at_standby answers "${paths[@]}")
with_secret cluster backup stored/cluster.backup
served_answers=$(answers "${paths[@]}")
kill -9 $servers
wait $servers || true
cp -a stored/stopped stored/killed
MICROTOME_TOKEN=$operator
start
kill $servers
wait $servers
python3 -m json.tool > stored/made.json <<JSON
{"at": $(date +%s), "slides": "$folder/stored/slides", $ids "served_slide": "$served", "consulted": "$consulted", $links,
 "served": $served_answers, "standby": $standby_answers}
JSON
# This format keeps the slides' exact times.
tar -czf "$archive" --format=posix --sparse --exclude=LOCK --owner=0 --group=0 -C stored .
ls -l "$archive"
rm -rf "$folder"
