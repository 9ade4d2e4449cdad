// A coordinator with authentication and, optionally, a node with one slide.

import { execFile, execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { binary, freeUrl, Server, waitUntilIdle } from "./launcher.ts";
import { eventually, saw, whenAvailable } from "./waiting.ts";

const ENVIRONMENT = {
  ...process.env,
  MICROTOME_AUTH_SECRET: "a secret for the page's tests",
  // Nodes get their orders with heartbeats, so this shortens most waits.
  MICROTOME_CLUSTER_HEARTBEAT_MS: "200",
};
/** Password of the first user, `admin`. */
export const PASSWORD = "correct horse battery";

export class AuthCluster {
  readonly folder = mkdtempSync(join(tmpdir(), "microtome-guarded-"));
  private readonly servers = new Map<string, Server>();
  /** An administrator token. */
  token: string;
  server = "";
  node = "";
  material = "";

  /** The coordinator gets these settings as variables. */
  constructor(private readonly settings: Record<string, string> = {}) {
    this.token = this.run("cluster", "token");
  }

  /** Gives the servers an archive in a folder, and returns that folder. Call it before `start`. */
  addArchive(): string {
    const archive = join(this.folder, "archive");
    mkdirSync(archive);
    this.configure(`[archives.cold]\nlocation = "${archive}"\n`);
    return archive;
  }

  /** Applies to the servers that start afterwards. */
  configure(toml: string): void {
    writeFileSync((this.settings["MICROTOME_CONFIG"] = join(this.folder, "cluster.toml")), toml);
  }

  /** Starts the coordinator alone. */
  async startCoordinator(): Promise<void> {
    writeFileSync(join(this.folder, "password"), PASSWORD);
    this.server = await this.serve("coordinator", await freeUrl(), ["coordinator"]);
  }

  async start(slide: Uint8Array): Promise<void> {
    await this.startCoordinator();
    this.node = await this.startNode("storage-1");
    this.material = await this.put("slide.svs", slide);
  }

  async startNode(name: string, url?: string): Promise<string> {
    return this.serve(name, url ?? (await freeUrl()), ["node", "--name", name, "--coordinator", this.server]);
  }

  /** `disks` are the names of its data folders. */
  async startNodeWithDisks(name: string, [first = name, ...others]: string[]): Promise<string> {
    const flags = others.flatMap((disk) => ["--data-dir", join(this.folder, disk)]);
    return this.serve(first, await freeUrl(), ["node", "--name", name, "--coordinator", this.server, ...flags]);
  }

  /** Starts a node that has this admission key instead of the cluster's secret. */
  async admitNode(name: string, key: string): Promise<string> {
    const file = join(this.folder, `${name}.key`);
    writeFileSync(file, key, { mode: 0o600 });
    const args = ["node", "--name", name, "--coordinator", this.server, "--admission-key-file", file];
    return this.serve(name, await freeUrl(), args, { MICROTOME_AUTH_SECRET: undefined });
  }

  /** Starts a coordinator that waits to be added. */
  async startSpareCoordinator(id: number): Promise<string> {
    const url = await freeUrl();
    const flags = ["--id", String(id), "--coordinator", `1=${this.server}`, "--coordinator", `${id}=${url}`];
    return this.serve(`coordinator-${id}`, url, ["coordinator", ...flags]);
  }

  /** Replaces the coordinator with one that is restored from a backup. */
  async restore(backup: string): Promise<void> {
    await this.kill(this.server);
    const config = join(this.folder, "restore.toml");
    writeFileSync(config, `[[coordinators]]\nid = 1\nurl = "${this.server}"\n`);
    this.run("cluster", "restore", backup, "--data-dir", join(this.folder, "restored"), "--id", "1", "--config", config);
    await this.serve("restored", this.server, ["coordinator"]);
    // Earlier tokens are suspended until the review ends.
    this.token = this.run("cluster", "token");
  }

  /** Calls the API as an administrator. */
  async call<T>(method: string, path: string, body?: unknown): Promise<T> {
    const headers = { "Content-Type": "application/json", Authorization: `Bearer ${this.token}` };
    const response = await whenAvailable(() => fetch(this.server + path, { method, headers, body: body === undefined ? null : JSON.stringify(body) }));
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
    return saw(JSON.parse(text || "null") as T);
  }

  /** Stores a file with one replica and returns its id. */
  async put(name: string, content: Uint8Array | string, ...options: string[]): Promise<string> {
    const file = join(this.folder, name);
    writeFileSync(file, content);
    const flags = ["--server", this.server, "--token", this.token, "--json", ...options];
    // The node may not have joined yet.
    const printed = await eventually(() => this.run("put", file, "--population", "1", ...flags));
    return (JSON.parse(printed) as { id: string }).id;
  }

  waitUntilIdle(): Promise<void> {
    return waitUntilIdle([this.server], this.token);
  }

  /** The server keeps its connections, but answers nothing until it is killed. */
  freeze(url: string): void {
    this.servers.get(url)?.freeze();
  }

  async kill(url: string, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    await this.servers.get(url)?.stop(signal);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.servers.keys()].map((url) => this.kill(url, "SIGTERM")));
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Runs a command as an administrator. */
  command(...args: string[]): string {
    return this.run(...args, "--server", this.server, "--token", this.token);
  }

  /** While `command` blocks, `fetch` does not notice that the server closes its idle connections. */
  async longCommand(...args: string[]): Promise<void> {
    await promisify(execFile)(binary(), [...args, "--server", this.server, "--token", this.token], { env: this.commandEnvironment() });
  }

  private commandEnvironment(): NodeJS.ProcessEnv {
    return { ...ENVIRONMENT, ...this.settings, XDG_STATE_HOME: this.folder, XDG_CONFIG_HOME: this.folder };
  }

  private run(...args: string[]): string {
    return execFileSync(binary(), args, { encoding: "utf8", env: this.commandEnvironment(), stdio: ["ignore", "pipe", "pipe"] }).trim();
  }

  /** Starts a server and returns its URL once it is listening. */
  private async serve(folder: string, url: string, args: string[], overrides: NodeJS.ProcessEnv = {}): Promise<string> {
    const flags = ["--json", "--listen", new URL(url).host, "--data-dir", join(this.folder, folder)];
    const env = { ...ENVIRONMENT, ...this.settings, MICROTOME_AUTH_FIRST_PASSWORD_FILE: join(this.folder, "password"), ...overrides };
    const server = new Server([...args.slice(0, 1), ...flags, ...args.slice(1)], env);
    this.servers.set(url, server);
    return (await server.announcement<{ url: string }>()).url;
  }
}
