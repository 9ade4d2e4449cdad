// A headless browser: the one that CHROMIUM_PATH names, the one from npm, or the system's.

import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import npmChromium from "@sparticuz/chromium";
import { type Browser, chromium } from "playwright-core";

const ROOT = join(import.meta.dirname, "..", "..", "..", "..", "..");
const CACHE = join(ROOT, "node_modules", ".cache", "microtome");
const SYSTEM = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];

// The package's default arguments target other machines and disable the same-origin policy, which these tests rely on.
// Software WebGL is slow, so the canvas drawer is used.
const ARGUMENTS = ["--no-sandbox", "--disable-webgl", "--disable-gpu", "--in-process-gpu", "--font-render-hinting=none"];
const WITH_WEBGL = ["--no-sandbox", "--use-gl=angle", "--use-angle=swiftshader", "--enable-unsafe-swiftshader", "--in-process-gpu"];

/** `hasWebGl` is for other programs' viewers, which cannot do without it. */
export async function launchBrowser(hasWebGl = false, moreArguments: string[] = []): Promise<Browser> {
  const args = [...(hasWebGl ? WITH_WEBGL : ARGUMENTS), ...moreArguments];
  const reasons: string[] = [];
  for (const find of [fromEnvironment, unpacked, installed]) {
    try {
      const executablePath = await find();
      if (executablePath) return forBusyMachines(await chromium.launch({ executablePath, args, timeout: 120_000 }));
    } catch (error) {
      reasons.push(String(error).split("\n").slice(0, 3).join(" "));
    }
  }
  const why = reasons.join("; ") || "none was found";
  throw new Error(`no browser could be started (${why}): install Debian's chromium, or set CHROMIUM_PATH`);
}

function forBusyMachines(browser: Browser): Browser {
  const newContext = browser.newContext.bind(browser);
  browser.newContext = async (options) => {
    const context = await newContext(options);
    await context.addInitScript(stopSpinners);
    await context.addInitScript(waitForProbesOfNodes);
    return context;
  };
  return browser;
}

/** Without a GPU, a spinner takes CPU time from the servers that the page is waiting for. */
function stopSpinners(): void {
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(".spinner, .bar.unknown > span { animation: none !important }");
  document.adoptedStyleSheets.push(sheet);
}

/** After a slow probe the page takes the relay, but tests tell nodes apart by their addresses. test_one_port.py keeps the limit. */
function waitForProbesOfNodes(): void {
  const usualFetch = window.fetch.bind(window);
  window.fetch = (resource, options) => {
    const isProbe = /\/mark(\/check\?|$)/.test(String(resource));
    return usualFetch(resource, isProbe ? { ...options, signal: null } : options);
  };
}

async function fromEnvironment(): Promise<string | undefined> {
  return process.env["CHROMIUM_PATH"];
}

async function installed(): Promise<string | undefined> {
  return SYSTEM.find((path) => existsSync(path));
}

/** Unpacks once into a staging folder and renames it, so that an interrupted run leaves no partial browser. */
async function unpacked(): Promise<string | undefined> {
  const home = join(CACHE, "browser");
  const program = join(home, "chromium");
  if (existsSync(program)) return program;
  mkdirSync(CACHE, { recursive: true });
  const staging = mkdtempSync(join(CACHE, "browser-"));
  const before = process.env["TMPDIR"];
  process.env["TMPDIR"] = staging; // The package unpacks into the folder for temporary files.
  try {
    await npmChromium.executablePath();
    renameSync(staging, home);
  } catch (error) {
    if (!existsSync(program)) throw error; // Otherwise another test file was faster.
  } finally {
    if (before === undefined) delete process.env["TMPDIR"];
    else process.env["TMPDIR"] = before;
    rmSync(staging, { recursive: true, force: true });
  }
  return program;
}
