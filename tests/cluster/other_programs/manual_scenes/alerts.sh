# A mail server that works, and a webhook that has been deleted.
python - >recipients <<'END' &
import signal
from other_services import Hook, Mailbox

hook = Hook()
hook.refusal = 404, "no_service"
print(f'{Mailbox().settings}[alerts]\nto = ["ops@lab.example"]\nslack = "{hook.url}"', flush=True)
signal.pause()
END
eventually 'grep slack recipients'

# Their ports are known only now, so they need a cluster of their own.
MICROTOME_SERVER=http://127.0.0.1:$(free_port)
MICROTOME_CONFIG=$PWD/lab.toml
cat recipients - >lab.toml <<END
delay = "1h"
[[coordinators]]
id = 1
url = "$MICROTOME_SERVER"
END
microtome coordinators serve --id 1 --data-dir lab >lab.log 2>&1 &
eventually "curl -sf $MICROTOME_SERVER/readyz"
start_node slides-1 --label machine=slides-1
start_node slides-2 --label machine=slides-2
microtome put slide.svs --wait
microtome cluster backup lab.backup

before_2() {
  kill -9 "$(cat slides-2.pid)"
  eventually 'microtome nodes ls | grep -w down'
}
