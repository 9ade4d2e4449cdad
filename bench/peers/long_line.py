"""A proxy to ports of this machine, over a line of 100 Mbit/s with a round trip of 40 ms: long_line.py PORT TARGET_PORT..."""

import asyncio
import contextlib
import sys
import time

ONE_WAY_S, BYTES_PER_S = 0.02, 12.5e6


class Direction:
    """All connections share its rate."""

    busy_until = 0.0

    async def carry(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        with contextlib.suppress(ConnectionError):
            while piece := await source.read(32 << 10):
                self.busy_until = max(self.busy_until, time.monotonic()) + len(piece) / BYTES_PER_S
                loop.call_at(self.busy_until + ONE_WAY_S, sink.write, piece)
                await asyncio.sleep(self.busy_until - time.monotonic() - ONE_WAY_S)
        loop.call_at(self.busy_until + 2 * ONE_WAY_S, sink.close)


async def main(port: int, *targets: int) -> None:
    up, down = Direction(), Direction()

    async def tunnel(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        address = (await from_client.readuntil(b"\r\n\r\n")).split()[1].decode()
        if target := {f"127.0.0.1:{target}": target for target in targets}.get(address):
            from_server, to_server = await asyncio.open_connection("127.0.0.1", target)
            await asyncio.sleep(2 * ONE_WAY_S)  # TCP's handshake
            to_client.write(b"HTTP/1.1 200 OK\r\n\r\n")
            await asyncio.gather(up.carry(from_client, to_server), down.carry(from_server, to_client))
        else:
            to_client.close()

    await (await asyncio.start_server(tunnel, "127.0.0.1", port)).serve_forever()


if __name__ == "__main__":
    asyncio.run(main(*map(int, sys.argv[1:])))
