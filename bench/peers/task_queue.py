"""Overhead of a task queue for trivial tasks: Celery, with Redis syncing every change to disk.

Usage: task_queue.py COUNT SLOTS SLIDE [PROGRAM…]. Measures `tissue` on the slide and, if given, the program in a
bubblewrap sandbox, with SLOTS concurrent tasks. Prints JSON: milliseconds from submission to start and to end for
COUNT sequential tasks, and tasks per second when COUNT are submitted at once.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import time

from celery import Celery, group

SOCKET = "BENCH_REDIS_SOCKET"
SANDBOX = ["bwrap", "--unshare-all", "--die-with-parent", "--ro-bind", "/usr", "/usr", "--symlink", "usr/lib", "/lib"]
SANDBOX += ["--symlink", "usr/lib64", "/lib64", "--symlink", "usr/bin", "/bin", "--proc", "/proc", "--dev", "/dev"]

app = Celery("task_queue")
if SOCKET in os.environ:
    url = f"redis+socket://{os.environ[SOCKET]}"
    app.conf.update(broker_url=url, result_backend=url, worker_prefetch_multiplier=1, task_acks_late=True)


@app.task
def tissue(path):
    import slide_analyses

    began = time.time()
    slide_analyses.open_slide(path)
    slide_analyses.find_tissue()
    return began


@app.task
def program(command):
    return int(subprocess.run(SANDBOX + command, check=True, capture_output=True).stdout) / 1e9


def measure(signature, count):
    start_ms, end_ms = [], []
    for _ in range(count):
        submitted = time.time()
        began = signature.delay().get()
        start_ms.append((began - submitted) * 1e3)
        end_ms.append((time.time() - submitted) * 1e3)
    submitted = time.time()
    group([signature] * count).delay().get()
    return {"start_ms": start_ms, "end_ms": end_ms, "per_s": count / (time.time() - submitted)}


def main(count, slots, slide, *command):
    # Exit cleanly on SIGTERM, so that the child processes stop too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(prefix="queue-") as folder:
        socket = f"{folder}/redis.sock"
        redis = ["redis-server", "--port", "0", "--unixsocket", socket, "--dir", folder, "--save", ""]
        redis += ["--appendonly", "yes", "--appendfsync", "always"]
        worker = [sys.executable, "-m", "celery", "-A", "task_queue", "worker", "--concurrency", slots, "-l", "ERROR"]
        started = []
        try:
            started.append(subprocess.Popen(redis, start_new_session=True, stdout=subprocess.DEVNULL))
            while not os.path.exists(socket):
                if started[0].poll() is not None:
                    raise RuntimeError("redis-server has ended")
                time.sleep(0.02)
            environment = {**os.environ, SOCKET: socket, "C_FORCE_ROOT": "1"}
            here = os.path.dirname(os.path.abspath(__file__))
            started.append(
                subprocess.Popen(worker, cwd=here, env=environment, start_new_session=True, stdout=subprocess.DEVNULL)
            )
            url = f"redis+socket://{socket}"
            app.conf.update(broker_url=url, result_backend=url)
            tasks = {"tissue": tissue.s(os.path.abspath(slide)), **({"program": program.s(command)} if command else {})}
            # Warm up, so that every worker process has finished its imports.
            for task in tasks.values():
                group([task] * 4 * int(slots)).delay().get()
            print(json.dumps({name: measure(task, int(count)) for name, task in tasks.items()}))
        finally:
            for process in reversed(started):
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except SystemExit:
        # Otherwise Celery would keep trying to reach Redis.
        os._exit(1)
