// Runs `microtome demo`: three coordinator and three node processes, with a slide on two nodes.

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Material } from "../../app/api/types.ts";
import { Server } from "./launcher.ts";
import { reservePort } from "./ports.ts";
import { saw, until, whenAvailable } from "./waiting.ts";

/** Output of `microtome demo --json` once the slide is ready. */
interface Announcement {
  viewer: string;
  server: string;
  material: Material;
}

export class Demo {
  private constructor(
    readonly viewer: string,
    readonly server: string,
    readonly material: Material,
    private readonly program: Server,
    private readonly folder: string,
  ) {}

  /** With a slide of its own, it starts much sooner and has no sample cases. */
  static async start(slide?: Uint8Array): Promise<Demo> {
    const folder = mkdtempSync(join(tmpdir(), "microtome-page-"));
    const ports = (): Promise<number[]> => Promise.all([reservePort(), reservePort(), reservePort()]);
    writeFileSync(join(folder, "ports.json"), JSON.stringify({ version: 1, coordinators: await ports(), nodes: await ports() }));
    const words = ["demo", "--json", "--data", folder];
    if (slide) {
      const file = join(folder, "synthetic.svs");
      writeFileSync(file, slide);
      words.push("--slide", file);
    }
    const program = new Server(words);
    try {
      const { viewer, server, material } = await program.announcement<Announcement>();
      return new Demo(viewer, server, material, program, folder);
    } catch (error) {
      await program.stop("SIGKILL");
      rmSync(folder, { recursive: true, force: true });
      throw error;
    }
  }

  /** Kills the server at this base URL with SIGKILL. Returns a function that restarts it. */
  kill(url: string): () => Server {
    const address = new URL(url).host;
    const processes = execFileSync("ps", ["-ww", "-e", "-o", "pid=,ppid=,args="], { encoding: "utf8" });
    for (const line of processes.split("\n")) {
      const [pid, parent, ...words] = line.trim().split(/\s+/);
      if (Number(parent) !== this.program.pid || !words.includes(address)) continue;
      const of = (what: string): string[] => readFileSync(`/proc/${pid}/${what}`, "utf8").split("\0").filter(Boolean);
      const args = of("cmdline").slice(1);
      const env = Object.fromEntries(of("environ").map((pair) => [pair.split("=", 1)[0], pair.slice(pair.indexOf("=") + 1)]));
      process.kill(Number(pid), "SIGKILL");
      // The restarted process is not a child of the demo.
      const alone = args.filter((word, at) => ![word, args[at - 1]].includes("--exit-with-parent"));
      return () => new Server(alone, env);
    }
    throw new Error(`no process of the demo listens on ${address}`);
  }

  /** Uploads a text file and returns its material id. */
  async store(name: string, content: string): Promise<string> {
    const bytes = new TextEncoder().encode(content);
    const created = await whenAvailable(() => fetch(`${this.server}/v1/materials`, {
      method: "POST",
      headers: { "Content-Type": "application/json", "Idempotency-Key": name },
      body: JSON.stringify({ name, size: bytes.length, media_type: "text/plain" }),
    }));
    if (!created.ok) throw new Error(`${name} was rejected: ${await created.text()}`);
    const material = (await created.json()) as Material & { upload_url: string };
    const sent = await fetch(new URL(material.upload_url, this.server), {
      method: "PATCH",
      headers: { "Content-Type": "application/offset+octet-stream", "Tus-Resumable": "1.0.0", "Upload-Offset": "0" },
      body: bytes,
    });
    if (sent.status !== 204) throw new Error(`${name} failed to upload: ${sent.status} ${await sent.text()}`);
    return material.id;
  }

  /** Waits for two live, verified replicas on nodes other than `lost`. */
  async waitForRepair(lost: string): Promise<void> {
    await until(async () => {
      const response = await whenAvailable(() => fetch(`${this.server}/v1/materials/${this.material.id}`));
      const { replicas } = (await response.json()) as Material;
      const live = saw(replicas).filter((replica) => replica.live && replica.state === "verified" && replica.url !== lost);
      return live.length >= 2;
    });
  }

  async stop(): Promise<void> {
    await this.program.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
