// Starts, watches and stops the servers of a test.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { reservePort } from "./ports.ts";
import { saw, until } from "./waiting.ts";

const TARGET = join(import.meta.dirname, "..", "..", "..", "..", "..", "..", "target");
const PENDING_WORK = "microtome_pending_work{";

export function binary(): string {
  const built = ["debug", "release"].map((profile) => join(TARGET, profile, "microtome"));
  const found = [process.env.MICROTOME_BIN, ...built].find((path) => path !== undefined && existsSync(path));
  if (!found) throw new Error("the program is not built: run 'cargo build' first, or set MICROTOME_BIN");
  return found;
}

export async function freeUrl(): Promise<string> {
  return `http://127.0.0.1:${await reservePort()}`;
}

/** A running process of the program. Its log goes to the test's standard error. */
export class Server {
  private readonly child: ChildProcess;

  constructor(
    private readonly words: string[],
    env: NodeJS.ProcessEnv = process.env,
  ) {
    this.child = spawn(binary(), words, { env, stdio: ["ignore", "pipe", "inherit"] });
  }

  get pid(): number | undefined {
    return this.child.pid;
  }

  /** Waits for the document that it prints with `--json` when it is ready, on one line or several. */
  async announcement<T>(): Promise<T> {
    if (!this.child.stdout) throw new Error("the server has no output");
    let text = "";
    for await (const line of createInterface({ input: this.child.stdout })) {
      text += `${line}\n`;
      try {
        return JSON.parse(text) as T;
      } catch {
        // Incomplete so far.
      }
    }
    throw new Error(`'${this.words.join(" ")}' ended before it was ready; output: ${text || "nothing"}`);
  }

  /** It keeps its connections, but answers nothing until it is killed. */
  freeze(): void {
    this.child.kill("SIGSTOP");
  }

  /** Waits until it has ended. */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const { child } = this;
    if (child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, "exit");
    child.kill(signal);
    await ended;
  }
}

/** Starts `microtome serve` for a folder of slides, and returns it once it is ready. */
export async function serveFolder(slides: string, data: string): Promise<{ program: Server; url: string }> {
  const url = await freeUrl();
  const program = new Server([
    "serve",
    slides,
    "--data",
    data,
    "--listen",
    new URL(url).host,
    "--no-browser",
    "--json",
  ]);
  await program.announcement();
  return { program, url };
}

/** Waits until nothing is pending. docs/reference/metrics.md says what that covers. */
export async function waitUntilIdle(coordinators: string[], token?: string): Promise<void> {
  await until(async () => saw(await pendingWork(coordinators, token)).length === 0);
}

/** Returns the leader's counts that are not 0, or why there are no counts. */
async function pendingWork(coordinators: string[], token?: string): Promise<string[]> {
  const headers = token ? { Authorization: `Bearer ${token}` } : {};
  const reasons = ["no coordinator reports its pending work"];
  const counts: string[] = [];
  for (const url of coordinators) {
    try {
      const response = await fetch(`${url}/metrics`, { headers });
      const text = await response.text();
      if (!response.ok) throw new Error(text);
      counts.push(...text.split("\n").filter((line) => line.startsWith(PENDING_WORK)));
    } catch (error) {
      reasons.push(`${url}: ${error}`);
    }
  }
  return counts.length > 0 ? counts.filter((count) => !count.endsWith(" 0")) : reasons;
}
