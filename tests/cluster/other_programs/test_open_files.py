"""A node with a low limit on open files."""

import contextlib
import os
import socket

from node_rack import Rack
from servers import eventually


def test_the_log_and_status_name_the_limit_on_open_files(tmp_path, monkeypatch):
    """`status` used to advise checking firewalls and the MTU."""
    with Rack(tmp_path) as rack, contextlib.ExitStack() as connections:
        limited = tmp_path / "limited"
        limited.write_text(f'#!/bin/sh\nulimit -n 256\nexec "{os.environ["MICROTOME"]}" "$@"\n')
        limited.chmod(0o755)
        rack.kill(0)
        with monkeypatch.context() as patch:
            patch.setenv("MICROTOME", str(limited))
            rack.start_node(0)
        # To register it, the coordinator needs one of its connections.
        rack.wait_for(0)
        for _ in range(140):
            connections.enter_context(socket.create_connection(("127.0.0.1", rack.ports[0][0])))
        limit = "all 128 connections that its limit of 256 open files allows"
        rack.wait_for_log(0, limit)
        eventually(lambda: "wait for a connection" in rack.evidence("node"))
        status = rack.run("status", check=False)
        assert limit in status
        assert "firewall" not in status
