#!/usr/bin/env bash
# Generates 0.6.0.tar.gz with a 0.6.0 binary: make-0.6.0.sh PROGRAM. The servers are shut down cleanly at the end.
set -euo pipefail
program=$(realpath "$1"); archive=$(realpath "$(dirname "$0")")/0.6.0.tar.gz; folder=$(mktemp -d)
cd "$folder"; mkdir 0.6.0 home; export HOME=$folder/home XDG_STATE_HOME=$folder/home
port() { python3 -c "import socket; s = socket.socket(); s.bind(('127.0.0.1', 0)); print(s.getsockname()[1])"; }
server=127.0.0.1:$(port); export MICROTOME_SERVER=http://$server
cat > cluster.toml <<TOML
[cluster]
name = "test"
population = 2
heartbeat_ms = 200
[node]
reserve = "16 MiB"
[auth]
secret = "stored by version 0.6.0"
[[coordinators]]
id = 1
url = "http://$server"
TOML
"$program" coordinator --config cluster.toml --id 1 --data-dir 0.6.0/coordinator-1 > coordinator.log 2>&1 & servers=$!
for n in 1 2; do
  "$program" node --config cluster.toml --name "node-$n" --listen "127.0.0.1:$(port)" --data-dir "0.6.0/node-$n" > "node-$n.log" 2>&1 &
  servers="$servers $!"
done
administrator() { MICROTOME_TOKEN=$("$program" token --config "$folder/cluster.toml") "$program" "$@"; }
id() { python3 -c "import json, sys; found = json.load(sys.stdin); print((found[0] if isinstance(found, list) else found)['id'])"; }
until [ "$(administrator nodes --json 2> /dev/null | grep -o '"up"' | wc -l)" = 2 ]; do sleep 0.2; done; sleep 1

# A tissue image and a text file.
python3 - <<'PYTHON'
import struct, zlib
width, height = 640, 480
inside = lambda x, y: (x - 300) ** 2 / 4 + (y - 200) ** 2 < 120 ** 2
rows = b"".join(b"\0" + b"".join(b"\xb4\x50\x8c" if inside(x, y) else b"\xf4\xf2\xf4" for x in range(width)) for y in range(height))
chunk = lambda kind, data: struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))
header = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
open("slide.png", "wb").write(b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b""))
open("lines.txt", "w").write("".join(f"{line:015}\n" for line in range(6250)))
PYTHON

echo "a long password of ada's" > password
administrator users add ada --password-file password --json > ada.json
ada=$(id < ada.json)
"$program" login ada --password-file password > /dev/null
team=$("$program" teams add pathology --json | id)
case=$("$program" cases add "$team" "case 7" --description "kept from 0.6.0" --json | id)
slide=$("$program" put slide.png --case "$case" --wait --json | id)
"$program" run tissue "$slide" --name "tissue of 0.6.0" --follow > /dev/null
administrator spaces set lab --visibility private --member "user:$ada=writer" > /dev/null
"$program" put lines.txt --space lab --key reports/2026/lines.txt --wait > /dev/null
"$program" put lines.txt --expires-in 3650d --wait > /dev/null
gone=$("$program" put slide.png --wait --json | id)
"$program" rm "$gone" > /dev/null
administrator schedules add '30 2 * * 1-5' tissue --space lab --name nightly > /dev/null
administrator pipeline new tissue-rows > /dev/null
administrator pipeline install tissue-rows > /dev/null
until ! administrator ls --json | grep -q "$gone"; do sleep 0.2; done; sleep 1
# An upload stopped at 65,536 bytes.
token=$("$program" token --config cluster.toml)
upload=$(curl -fsS -X POST -D - -o /dev/null -H "Authorization: Bearer $token" -H 'Tus-Resumable: 1.0.0' -H 'Upload-Length: 100000' \
  -H "Upload-Metadata: filename $(printf half.txt | base64)" "$MICROTOME_SERVER/v1/uploads" | tr -d '\r' | sed -n 's/^[Ll]ocation: //p')
head -c 65536 lines.txt | curl -fsS -X PATCH --data-binary @- -H "Authorization: Bearer $token" -H 'Tus-Resumable: 1.0.0' -H 'Upload-Offset: 0' \
  -H 'Content-Type: application/offset+octet-stream' "$upload"
kill $servers; wait $servers || true
tar -czf "$archive" --exclude=LOCK 0.6.0
ls -l "$archive"; rm -rf "$folder"
