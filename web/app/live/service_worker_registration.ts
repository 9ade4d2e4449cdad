// Tells the service worker which other coordinators there are.

import { ownServer, withBase } from "../base_path.ts";
import type { State, Store } from "./store.ts";

export function registerServiceWorker(store: Store<State>): void {
  let registered = "";
  store.watch(["cluster"], ({ cluster }) => {
    const others = cluster?.coordinators.map(({ url }) => url.replace(/\/+$/, "")).filter((url) => url !== ownServer()) ?? [];
    const query = String(new URLSearchParams(others.sort().map((url) => ["server", url])));
    if (cluster === undefined || cluster.coordinators.length < 2 || query === registered || !("serviceWorker" in navigator)) return;
    registered = query;
    // Browsers refuse this in private windows and with untrusted certificates. The page works without it.
    navigator.serviceWorker.register(withBase(`/service_worker.js?${query}`)).catch(() => {});
  });
}
