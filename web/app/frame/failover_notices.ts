// Tells the user when another server has taken over.

import { isAdministrator } from "../live/identity.ts";
import { api, health, openMaterial, store } from "../services.ts";
import { whenChanged } from "../signals.ts";
import { notices } from "../ui/notices.tsx";

export function reportFailover(): void {
  const nodeName = (url: string): string => store.state.nodes.find((node) => node.url === url)?.name ?? url;
  whenChanged(health.lastChange, ({ url, healthy }) => {
    openMaterial.refreshNow();
    const { material } = store.state;
    if (!material?.replicas.some((replica) => replica.url === url)) return;
    if (healthy) {
      if (isAdministrator()) notices.show(`${nodeName(url)} is back online.`, "plain", url);
      return;
    }
    const next = material.replicas.find((replica) => {
      return replica.state === "verified" && replica.live && health.isHealthy(replica.url);
    });
    const now = next ? `switched to ${nodeName(next.url)}.` : "no other server has the slide available yet. Retrying.";
    const plain = next ? "A server has failed. Trying another." : "The server with this slide has failed. Retrying.";
    notices.show(isAdministrator() ? `${nodeName(url)} is not responding; ${now}` : plain, "warn", isAdministrator() ? url : "failover");
  });
  whenChanged(api.lastFailover, ({ from, to }) => {
    if (isAdministrator()) notices.show(`The coordinator at ${from} is not responding; switched to ${to}.`, "warn", "api");
  });
  window.addEventListener("online", () => health.resetBackoff());
}
