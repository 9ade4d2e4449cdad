// Ports that belong to this test file alone, even while one of its servers is down. The rule and its numbers are those
// of tests/servers/src/ports.rs.

import { randomInt } from "node:crypto";
import { type Server, createServer } from "node:net";

const FIRST_CLAIM = 10_240;
const STEP = 8;
const CLAIMS = 2_800;

/** Returns a free port. Holding the port below it until the process ends keeps other tests away. */
export async function reservePort(): Promise<number> {
  for (let attempt = 0; attempt < CLAIMS; attempt += 1) {
    const below = FIRST_CLAIM + STEP * randomInt(CLAIMS);
    const probe = (await listen(below)) && (await listen(below + 1));
    if (!probe) continue;
    await new Promise((resolve) => probe.close(resolve));
    return below + 1;
  }
  throw new Error("no port is free, or this process may open no more files");
}

function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer().once("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server.unref()));
  });
}
