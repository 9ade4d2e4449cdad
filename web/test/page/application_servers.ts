// The example application behind a proxy with TLS, and a cluster of three nodes that is set up for it.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { createHash, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream";
import * as tls from "node:tls";
import { promisify } from "node:util";
import { AuthCluster } from "./auth_cluster.ts";
import { reservePort } from "./ports.ts";
import { eventually, saw, until } from "./waiting.ts";

const EXAMPLE = join(import.meta.dirname, "..", "..", "..", "..", "..", "..", "client", "examples", "application");
const NODES = ["storage-1", "storage-2", "storage-3"];
const run = promisify(execFile);

export function withTls(url: string): string {
  return url.replace("http://", "https://");
}

function keyHash(certificate: X509Certificate): string {
  return createHash("sha256")
    .update(certificate.publicKey.export({ type: "spki", format: "der" }))
    .digest("base64");
}

export class ApplicationServers {
  readonly cluster = new AuthCluster({
    TEST_SHORT_TIMERS: "uploads",
    // Even on a busy machine, the browser must meet a dead node before the cluster has noticed it.
    MICROTOME_CLUSTER_UNREACHABLE_AFTER_MS: "8000",
  });
  /** Each node's address, by its name. */
  readonly nodes = new Map<string, string>();
  /** The lines that the backend has printed. */
  readonly printed: string[] = [];
  /** The page's address, which is on another site than the cluster. */
  url = "";
  /** The backend itself, without the proxy. */
  backendUrl = "";
  private backend: ChildProcess | undefined;
  private proxy: tls.Server | undefined;

  async start(): Promise<void> {
    const port = await reservePort();
    this.backendUrl = `http://127.0.0.1:${port}`;
    await run("npm", ["run", "build"], { cwd: EXAMPLE });
    await this.startCluster();
    await this.startBackend(port);
    await this.startProxy(port);
  }

  password(user: string): string {
    const words = this.printed.map((line) => line.trim().split(/ +/));
    return words.find(([name]) => name === user)?.[1] ?? "";
  }

  /** Makes Chromium accept these servers' certificates and no others. The cluster's are verified here. */
  async trustArgument(): Promise<string> {
    const hashes = [keyHash(new X509Certificate(readFileSync(this.file("proxy.pem"))))];
    for (const url of [this.cluster.server, ...this.nodes.values()]) {
      const { hostname, port } = new URL(url);
      const certificate = await eventually(async () => {
        const socket = tls.connect({ host: hostname, port: Number(port), ca: readFileSync(this.file("ca.pem")) });
        await once(socket, "secureConnect");
        const { raw } = socket.getPeerCertificate();
        socket.destroy();
        return new X509Certificate(raw);
      });
      hashes.push(keyHash(certificate));
    }
    return `--ignore-certificate-errors-spki-list=${hashes.join(",")}`;
  }

  async stop(): Promise<void> {
    this.proxy?.close();
    this.backend?.kill();
    // A frozen node would not hear a gentler signal.
    for (const url of this.nodes.values()) await this.cluster.kill(url);
    await this.cluster.stop();
  }

  private file(name: string): string {
    return join(this.cluster.folder, name);
  }

  private async startCluster(): Promise<void> {
    const { cluster } = this;
    cluster.configure(`[messages]\nwebhooks = ["${this.backendUrl}/webhook"]\n`);
    await cluster.startCoordinator();
    for (const name of NODES) this.nodes.set(name, await cluster.startNode(name));
    await until(async () => {
      const { items } = await cluster.call<{ items: { availability: string }[] }>("GET", "/v1/nodes");
      return items.filter((node) => node.availability === "up").length === NODES.length;
    });
    cluster.command("users", "add", "application", "--service");
    const webhook = `${this.backendUrl}/webhook`;
    cluster.command("spaces", "set", "application", "--member", "user:application=writer", "--webhook", webhook);
    writeFileSync(this.file("ca.pem"), cluster.command("cluster", "ca"));
  }

  /** It inherits no variables, so it has no credential but the service account's token. */
  private async startBackend(port: number): Promise<void> {
    const { cluster } = this;
    const env = {
      MICROTOME_SERVER: withTls(cluster.server),
      MICROTOME_TOKEN: cluster.command("users", "token", "application", "--label", "backend"),
      MICROTOME_SPACE: "application",
      WEBHOOK_SECRET: cluster.command("cluster", "webhook-secret", `${this.backendUrl}/webhook`),
      NODE_EXTRA_CA_CERTS: this.file("ca.pem"),
      UPLOAD_NODES: NODES.join(","),
      TICKET_SECONDS: "10",
      PORT: String(port),
    };
    const backend = spawn(process.execPath, ["dist/server.js"], {
      cwd: EXAMPLE,
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    this.backend = backend;
    createInterface({ input: backend.stdout }).on("line", (line) => this.printed.push(line));
    await until(async () => {
      if (backend.exitCode !== null) throw new Error(`the backend has ended with ${backend.exitCode}`);
      return saw(this.password("ben")) !== "";
    });
  }

  private async startProxy(backendPort: number): Promise<void> {
    const request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout proxy-key.pem -out proxy.pem";
    await run("openssl", request.split(" "), { cwd: this.cluster.folder });
    const identity = { key: readFileSync(this.file("proxy-key.pem")), cert: readFileSync(this.file("proxy.pem")) };
    this.proxy = tls.createServer(identity, (socket) => {
      pipeline(socket, connect(backendPort, "127.0.0.1"), socket, () => socket.destroy());
    });
    const port = await reservePort();
    await once(this.proxy.listen(port, "127.0.0.1"), "listening");
    this.url = `https://localhost:${port}/`;
  }
}
