# Functions for all scenes. See test_transcripts.py.

free_port() { grep -m 1 . "$FREE_PORTS" && sed -i 1d "$FREE_PORTS"; }

# Repeats a line of shell until it succeeds.
eventually() {
  for _ in {1..600}; do
    if eval "$1"; then return; fi
    sleep 0.2
  done
  echo "timed out: $1"
  return 1
}

# Starts a further node with this name and these flags. Its process id is in NAME.pid. It listens on NODE_HOST, if set.
start_node() {
  local address
  address=${NODE_HOST:-127.0.0.1}:$(free_port)
  microtome nodes keys add >"$1.key"
  env -u MICROTOME_AUTH_SECRET -u MICROTOME_TOKEN MICROTOME_NODE_ADMISSION_KEY_FILE="$1.key" \
    microtome nodes serve --listen "$address" --data-dir "$1" --name "$@" >"$1.log" 2>&1 &
  echo $! >"$1.pid"
  disown
  eventually "curl -sf http://$address/readyz"
}
