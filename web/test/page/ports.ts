// Ports that belong to this test file alone, even while one of its servers is down. They lie below the range from which
// the system picks ports for connections.

import { type Server, createServer } from "node:net";

const FIRST_PORT = 20_000;
const END_PORT = 30_000;

/** Returns a free odd port. Holding the port below it until the process ends keeps other test files away. */
export async function reservePort(): Promise<number> {
  for (let port = FIRST_PORT; port < END_PORT; port += 2) {
    const probe = (await listen(port)) && (await listen(port + 1));
    if (!probe) continue;
    await new Promise((resolve) => probe.close(resolve));
    return port + 1;
  }
  throw new Error(`no port from ${FIRST_PORT} to ${END_PORT} is free`);
}

function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer().once("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server.unref()));
  });
}
