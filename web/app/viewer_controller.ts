// Connects the open material to the viewer: opens and closes slides, keeps the URL in sync with the view, and reports
// failovers.

import { isAdministrator } from "./live/identity.ts";
import type { State } from "./live/store.ts";
import { parseSelection } from "./pixels/plane_selection.ts";
import { writePosition } from "./viewer/url_fragment.ts";
import { connectComparison } from "./viewer/compare/panel.ts";
import { connectImagePanel } from "./viewer/image_panel.ts";
import { connectPlanePanel } from "./viewer/plane_panel.ts";
import { connectAnnotations } from "./viewer/annotations/controller.ts";
import { parsePosition } from "./viewer/position_encoding.ts";
import { connectSharing } from "./viewer/share/panel.ts";
import type { ViewerDeps } from "./viewer/deps.ts";

export function connectViewer(deps: ViewerDeps): void {
  openSlides(deps);
  syncPositionWithUrl(deps);
  reportFailover(deps);
  connectAnnotations(deps);
  connectImagePanel(deps);
  connectPlanePanel(deps);
  const comparison = connectComparison(deps);
  connectSharing(deps, comparison);
}

function openSlides({ store, open, layout }: ViewerDeps): void {
  let current: State["slide"];
  store.watch(["slide"], ({ slide }) => {
    if (slide === current) return;
    current = slide;
    if (slide) layout.viewer.show(slide, open.source, parsePosition(location.hash), parseSelection(slide, new URLSearchParams(location.hash.slice(1))));
    else layout.viewer.close();
  });
  store.watch(["material", "openId", "route"], ({ material, openId, route }) => {
    const name = openId === undefined ? undefined : material?.name;
    layout.setTitle(name ?? "");
    if (route.board !== undefined) return; // The board sets the title.
    document.title = name === undefined ? "Microtome" : `${name} · Microtome`;
  });
  // Replicas may have moved, so failed tiles may be available now.
  store.watch(["material"], () => layout.viewer.retryMissing());
}

function syncPositionWithUrl({ layout }: ViewerDeps): void {
  layout.viewer.onIdle(() => writePosition(layout.viewer));
  window.addEventListener("hashchange", () => {
    const position = parsePosition(location.hash);
    if (position) layout.viewer.goTo(position);
  });
}

function reportFailover({ store, api, health, open, notices }: ViewerDeps): void {
  const nodeName = (url: string): string => store.state.nodes.find((node) => node.url === url)?.name ?? url;
  health.onChange = (url, healthy) => {
    open.refreshNow();
    const { material } = store.state;
    if (!material?.replicas.some((replica) => replica.url === url)) return;
    if (healthy) {
      if (isAdministrator()) notices.show(`${nodeName(url)} is back online.`, "plain", url);
      return;
    }
    const next = material.replicas.find((replica) => {
      return replica.state === "verified" && replica.live && health.isHealthy(replica.url);
    });
    const now = next ? `switched to ${nodeName(next.url)}. You can keep working.` : "no other server has the slide available yet. Retrying.";
    const plain = next ? "A server has failed; you can go on working." : "The server with this slide has failed. Retrying.";
    notices.show(isAdministrator() ? `${nodeName(url)} is not responding; ${now}` : plain, "warn", url);
  };
  api.onFailover = (from, to) => {
    if (isAdministrator()) notices.show(`The coordinator at ${from} is not responding; switched to ${to}.`, "warn", "api");
  };
  window.addEventListener("online", () => health.resetBackoff());
}
