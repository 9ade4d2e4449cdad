"""OpenStack Swift in one process: proxy, account, container and object server with one disk, for tests.

Prints the port of the proxy once it listens. Logs in with user 'test:tester' and the key 'testing'.
"""

import os
import sys
import tempfile
import time

import eventlet

eventlet.patcher.monkey_patch(all=False, socket=True, select=True, thread=True)

from eventlet import wsgi  # noqa: E402
from swift.common import utils  # noqa: E402
from swift.common.http_protocol import SwiftHttpProtocol  # noqa: E402
from swift.common.ring import RingBuilder  # noqa: E402
from swift.common.wsgi import loadapp  # noqa: E402


class Memory:
    """An in-process replacement for memcached."""

    def __init__(self):
        self.values = {}

    def get(self, key, **_):
        value, ends = self.values.get(key, (None, 0))
        return value if ends == 0 or ends > time.time() else None

    def set(self, key, value, time=0, **_):
        self.values[key] = (value, __import__("time").time() + time if time else 0)

    def delete(self, key, **_):
        self.values.pop(key, None)

    def incr(self, key, delta=1, time=0, **_):
        value = int(self.get(key) or 0) + delta
        self.set(key, value, time)
        return value


def cache_factory(_global, **_local):
    memory = Memory()

    def with_cache(app):
        def answer(env, start):
            env["swift.cache"] = memory
            return app(env, start)

        return answer

    return with_cache


BACKEND = """
[DEFAULT]
devices = {devices}
swift_dir = {folder}
mount_check = false
[pipeline:main]
pipeline = server
[app:server]
use = egg:swift#{kind}
"""

PROXY = """
[DEFAULT]
swift_dir = {folder}
[pipeline:main]
pipeline = catch_errors cache tempauth slo dlo proxy
[filter:catch_errors]
use = egg:swift#catch_errors
[filter:cache]
use = call:swift_server:cache_factory
[filter:tempauth]
use = egg:swift#tempauth
user_test_tester = testing .admin
[filter:slo]
use = egg:swift#slo
[filter:dlo]
use = egg:swift#dlo
[app:proxy]
use = egg:swift#proxy
account_autocreate = true
"""


def main():
    folder = tempfile.mkdtemp(prefix="swift-", dir=sys.argv[1])
    devices = os.path.join(folder, "devices")
    os.makedirs(os.path.join(devices, "disk"))
    with open(os.path.join(folder, "swift.conf"), "w") as conf:
        conf.write("[swift-hash]\nswift_hash_path_suffix = test\n[storage-policy:0]\nname = all\ndefault = yes\n")
    utils.SWIFT_CONF_FILE = os.path.join(folder, "swift.conf")
    utils.HASH_PATH_SUFFIX = b"test"
    from swift.common import storage_policy

    storage_policy.reload_storage_policies()
    sockets = {}
    for kind in ["account", "container", "object"]:
        sockets[kind] = eventlet.listen(("127.0.0.1", 0))
        builder = RingBuilder(1, 1, 0)
        port = sockets[kind].getsockname()[1]
        builder.add_dev({"region": 1, "zone": 1, "ip": "127.0.0.1", "port": port, "device": "disk", "weight": 1})
        builder.rebalance()
        builder.get_ring().save(os.path.join(folder, f"{kind}.ring.gz"))
    for kind, socket in sockets.items():
        path = os.path.join(folder, f"{kind}.conf")
        with open(path, "w") as conf:
            conf.write(BACKEND.format(devices=devices, folder=folder, kind=kind))
        eventlet.spawn(wsgi.server, socket, loadapp(path), open(os.devnull, "w"), protocol=SwiftHttpProtocol)
    path = os.path.join(folder, "proxy.conf")
    with open(path, "w") as conf:
        conf.write(PROXY.format(folder=folder))
    socket = eventlet.listen(("127.0.0.1", 0))
    print(socket.getsockname()[1], flush=True)
    wsgi.server(socket, loadapp(path), open(os.devnull, "w"), protocol=SwiftHttpProtocol)


if __name__ == "__main__":
    sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
    main()
