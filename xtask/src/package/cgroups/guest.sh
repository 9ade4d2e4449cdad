# Runs as root in the virtual machine: installs the package, and tries the limits with each way to start a node.
set -eEuo pipefail
trap 'echo "Failed in line $LINENO: $BASH_COMMAND"; tail -n 20 ./*.log; journalctl --no-pager -n 30 -u "microtome-*"' ERR

MEMORY_MB=32
PROCESSES=10
# The kernel's limits are higher than the pipeline's, so that the node usually acts first.
MEMORY_MAX=$(((MEMORY_MB * 3 / 2 + 256) << 20))
PIDS_MAX=$((PROCESSES + 500))

say() { echo "$SECONDS s: $*"; }

wait_for() {
    local deadline=$((SECONDS + 120))
    until "$@" >/dev/null; do
        ((SECONDS < deadline)) || { echo "Timed out: $*"; return 1; }
        sleep 0.5
    done
}

install_pipeline() {
    local limit=$1 memory_mb=$2
    mkdir "$limit"
    cp pipeline.pl "$limit"
    cat >"$limit/pipeline.toml" <<END
name = "exceed-$limit"
version = "1.0.0"
description = ""
kind = "process"
command = ["perl", "pipeline.pl", "$limit"]
inputs = { min = 0 }
resources = { memory_mb = $memory_mb, processes = $PROCESSES, disk_mb = 10 }
END
    microtome pipelines install "$limit" >install.log 2>&1
}

run() { timeout 180 microtome run "exceed-$1" --follow >run.log 2>&1; }
offers_memory() { microtome nodes ls --json | grep -E "\"memory_mb\": ?$1"; }
cgroup_of() { echo "/sys/fs/cgroup$(cut -d: -f3 "/proc/$1/cgroup")"; }

# Sets the pids 'client' and 'program', and the folder 'cgroup'.
start_run() {
    (run "$1" || exit) &
    client=$!
    wait_for pgrep -x limit-probe
    program=$(pgrep -x limit-probe)
    cgroup=$(cgroup_of "$program")
}

expect_setting() {
    say "$cgroup/$1 is $(<"$cgroup/$1")"
    [[ $(<"$cgroup/$1") == "$2" ]]
}

# Suspends the node until the given command succeeds, so that only the kernel can stop the program.
exceed_unwatched() {
    kill -STOP "$node"
    kill -USR1 "$program"
    wait_for "$@"
    kill -CONT "$node"
}

# For other users than root, RLIMIT_NPROC may refuse first, and pids.events then stays at 0.
fork_was_refused() { grep -qs limit-probe-max "/proc/$program/comm"; }

expect_failure() {
    local status=0
    wait "$client" || status=$?
    grep -m1 "$1" run.log
    ((status == 1))
    wait_for test ! -e "/proc/$program"
    [[ $(pgrep -c limit-probe || true) == 0 ]]
}

check_node() {
    local node=$1 user=$2 memory_limited_by=$3
    start_run memory
    [[ $(ps -o user:20= -p "$node") == "$user" ]]
    if [[ $memory_limited_by == kernel ]]; then
        expect_setting memory.max $MEMORY_MAX
        exceed_unwatched grep '^oom_kill [1-9]' "$cgroup/memory.events"
    else
        say "only the node limits memory; memory.max: $(cat "$cgroup/memory.max" 2>/dev/null || echo missing)"
        kill -USR1 "$program"
    fi
    expect_failure "more than $MEMORY_MB MiB of memory"

    start_run processes
    expect_setting pids.max $PIDS_MAX
    exceed_unwatched fork_was_refused
    expect_failure "more than $PROCESSES processes"

    run none
    kill -0 "$node"
    say "the same node then completed a run"
}

check_service() {
    say "== the service, as $1"
    check_node "$(systemctl show --value -p MainPID microtome-node)" "$1" kernel
    systemctl stop microtome-node
}

check_by_hand() {
    local memory_limited_by=$1 command="${2:+$2 }microtome nodes serve --config /etc/microtome/cluster.toml"
    say "== in root's login shell: $command"
    rm -f node.pid
    runuser --login root -c "$command & echo \$! >$PWD/node.pid; wait" >node.log 2>&1 &
    wait_for test -s node.pid
    check_node "$(<node.pid)" root "$memory_limited_by"
    kill "$(<node.pid)"
    wait
}

say "Linux $(uname -r)"
[[ $(stat -fc %T /sys/fs/cgroup) == cgroup2fs ]]
# Each node would try it out, which takes up to a minute here.
dpkg --remove podman >dpkg.log
dpkg --install ./*.deb >dpkg.log
microtome cluster setup --first --address 127.0.0.1 >setup.log 2>&1
MICROTOME_TOKEN=$(microtome cluster token --name check --config /etc/microtome/cluster.toml)
export MICROTOME_TOKEN
install_pipeline none $MEMORY_MB
install_pipeline memory $MEMORY_MB
install_pipeline processes 1024
check_service microtome-node

# In the sandbox's user namespace, even root cannot enter another user's private folders.
chown -R root: /var/lib/microtome/node
# The unit drops all capabilities, but root needs some to map itself into a user namespace.
mkdir /etc/systemd/system/microtome-node.service.d
printf '%s\n' '[Service]' User=root Group=root 'CapabilityBoundingSet=~' MemoryMax=1500M MemorySwapMax=0 \
    >/etc/systemd/system/microtome-node.service.d/root.conf
systemctl daemon-reload
systemctl start microtome-node
wait_for offers_memory 1500
check_service root

# Version 2 cannot limit memory below a cgroup that the node shares with a shell.
check_by_hand node
check_by_hand kernel 'systemd-run --scope -p Delegate=yes'
say 'All limits hold.'
