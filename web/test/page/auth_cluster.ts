// A coordinator with authentication and, optionally, a node with one slide.

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { binary } from "./demo.ts";
import { TIMEOUT_MS } from "./visual.ts";

const ENVIRONMENT = { ...process.env, MICROTOME_AUTH_SECRET: "a secret for the page's tests" };
/** Password of the first user, `admin`. */
export const PASSWORD = "correct horse battery";

export class AuthCluster {
  private readonly folder = mkdtempSync(join(tmpdir(), "microtome-guarded-"));
  private readonly servers: ChildProcess[] = [];
  /** An administrator token. */
  readonly token = this.run("token");
  server = "";
  node = "";
  material = "";

  /** The coordinator gets these settings as variables. */
  constructor(private readonly settings: Record<string, string> = {}) {}

  /** Starts the coordinator alone. */
  async startCoordinator(): Promise<void> {
    writeFileSync(join(this.folder, "password"), PASSWORD);
    this.server = await this.serve("coordinator");
  }

  async start(slide: Uint8Array): Promise<void> {
    await this.startCoordinator();
    this.node = await this.serve("node", "--coordinator", this.server);
    const file = join(this.folder, "slide.svs");
    writeFileSync(file, slide);
    const end = Date.now() + TIMEOUT_MS;
    for (;;) {
      try {
        const flags = ["--server", this.server, "--token", this.token, "--json"];
        const put = JSON.parse(this.run("put", file, "--population", "1", ...flags)) as { id: string };
        this.material = put.id;
        return;
      } catch (error) {
        if (Date.now() > end) throw error; // The node has not joined yet.
        await sleep(250);
      }
    }
  }

  async stop(): Promise<void> {
    for (const server of this.servers) {
      if (server.exitCode !== null || server.signalCode !== null) continue;
      const ended = new Promise((resolve) => server.once("exit", resolve));
      server.kill("SIGTERM");
      await ended;
    }
    rmSync(this.folder, { recursive: true, force: true });
  }

  private run(...args: string[]): string {
    const env = { ...ENVIRONMENT, XDG_STATE_HOME: this.folder, XDG_CONFIG_HOME: this.folder };
    return execFileSync(binary(), args, { encoding: "utf8", env, stdio: ["ignore", "pipe", "pipe"] }).trim();
  }

  /** Starts a server and returns its URL once it is listening. */
  private async serve(...args: string[]): Promise<string> {
    const url = `127.0.0.1:${await freePort()}`;
    const flags = ["--json", "--listen", url, "--data-dir", join(this.folder, args[0] ?? "")];
    const env = { ...ENVIRONMENT, ...this.settings, MICROTOME_AUTH_FIRST_PASSWORD_FILE: join(this.folder, "password") };
    const server = spawn(binary(), [...args, ...flags], { env, stdio: ["ignore", "pipe", "ignore"] });
    this.servers.push(server);
    for await (const line of createInterface({ input: server.stdout })) return (JSON.parse(line) as { url: string }).url;
    throw new Error(`${args.join(" ")} ended before it listened`);
  }
}

function freePort(): Promise<number> {
  return new Promise((resolve) => {
    const listener = createServer().listen(0, "127.0.0.1", () => {
      const { port } = listener.address() as AddressInfo;
      listener.close(() => resolve(port));
    });
  });
}
