"""Ports that belong to this process until it ends. The rule and its numbers are those of ../src/ports.rs."""

import random
import socket

CLAIMS = range(10_240, 32_640, 8)


def free_port():
    # Tests seed the module's own generator.
    for below in random.Random().sample(CLAIMS, len(CLAIMS)):
        try:
            socket.create_server(("127.0.0.1", below)).detach()
            socket.create_server(("127.0.0.1", below + 1)).close()
        except OSError:
            continue
        return below + 1
    raise OSError("no port is free, or this process may open no more files")
