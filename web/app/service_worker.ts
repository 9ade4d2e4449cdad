// Answers a link to a coordinator that is down with the same link on another coordinator.
//
// Browsers run this only on HTTPS and localhost. The other coordinators are in the script's own URL. It caches nothing,
// and imports nothing, because it is not loaded as a module.

/** How long this server may stay silent before the others are tried. */
const PATIENCE_MS = 3_000;

interface InstallEvent extends Event {
  addRoutes?: (routes: object[]) => Promise<void>;
}

interface FetchEvent extends Event {
  request: Request;
  respondWith: (response: Promise<Response>) => void;
}

const others = new URL(location.href).searchParams.getAll("server");

/** This script lies directly below the server's base path, and gets only addresses below that. */
function pathOnServer(url: URL): string {
  return url.pathname.slice(location.pathname.lastIndexOf("/"));
}

self.addEventListener("install", (event: InstallEvent) => {
  // Tiles and API calls need not pass through this worker.
  void event.addRoutes?.(["cors", "no-cors", "same-origin"].map((requestMode) => ({ condition: { requestMode }, source: "network" })));
  void (self as unknown as { skipWaiting: () => Promise<void> }).skipWaiting();
});

self.addEventListener("fetch", (event) => {
  const { request } = event as FetchEvent;
  const url = new URL(request.url);
  if (request.mode !== "navigate" || request.method !== "GET" || /^\/(v1|t)\//.test(pathOnServer(url))) return;
  const own = fetch(request);
  const trouble = new Promise((resolve) => {
    const timer = setTimeout(resolve, PATIENCE_MS);
    own.then(() => clearTimeout(timer), resolve);
  });
  // If no other server responds either, the browser shows its own error.
  (event as FetchEvent).respondWith(Promise.any([own, trouble.then(() => offerOtherServer(url))]));
});

async function offerOtherServer(url: URL): Promise<Response> {
  const probe = async (server: string): Promise<string> => {
    const { ok } = await fetch(`${server}/healthz`, { signal: AbortSignal.timeout(PATIENCE_MS) });
    if (!ok) throw new Error(`${server} is not healthy`);
    return server;
  };
  const link = (await Promise.any(others.map(probe))) + pathOnServer(url) + url.search + url.hash;
  const escape = (text: string): string => text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
  const page = `<!doctype html><html lang="en" style="background: Canvas"><meta name="viewport" content="width=device-width"><title>Microtome</title>
    <meta name="color-scheme" content="light dark"><meta name="referrer" content="no-referrer">
    <main style="font: 1rem/1.5 system-ui; max-width: 36rem; margin: 20vh auto; padding: 1rem">
    <h1>The server at ${escape(url.host)} is not responding</h1>
    <p><a href="${escape(link)}">Open this view on another server</a>. You may have to log in there.</p></main>`;
  return new Response(page, { status: 503, headers: { "Content-Type": "text/html; charset=utf-8" } });
}
