"""A name server at the address in its argument. For each query it reads the file `names`, and waits `delay` seconds."""

import json
import socket
import sys
import threading
from pathlib import Path

HEADER_LEN = 12
TYPE_A = b"\0\1"


def response(query):
    end = query.index(0, HEADER_LEN)
    question = query[HEADER_LEN : end + 5]
    name = question[1 : 1 + question[0]].decode()
    address = json.loads(Path("names").read_text()).get(name)
    records = []
    if address and question[-4:-2] == TYPE_A:
        # A pointer to the question's name, type A, class IN, no time to live, and four bytes.
        records.append(b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(address))
    flags = b"\x85\x80" if address else b"\x85\x83"
    return query[:2] + flags + bytes([0, 1, 0, len(records), 0, 0, 0, 0]) + question + b"".join(records)


if __name__ == "__main__":
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((sys.argv[1], 53))
        while True:
            query, client = server.recvfrom(512)
            threading.Timer(float(Path("delay").read_text()), server.sendto, [response(query), client]).start()
