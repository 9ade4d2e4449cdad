// Keeps the overlays in the address, and shows those that a link names.

import type { Run } from "../../api/analysis_types.ts";
import { regionBounds, regionOf } from "../../runs/form/region_parameter.ts";
import { navigate, runs, store } from "../../services.ts";
import { notices } from "../../ui/notices.tsx";
import type { Pane } from "../pane.tsx";
import { onAddress, readAddress, writeAddress } from "../url_fragment.ts";
import { overlayKey } from "./overlay_source.ts";
import { MASK_COLOURS, type Overlays } from "./overlays.ts";
import { firstOverlaysOf } from "../../runs/shape_outputs.ts";

/** The share of the window that a linked region fills. Panels take the rest. */
const REGION_SHARE = 0.55;
/** The first tiles come first. */
const PREPARE_AFTER_MS = 1_000;

/** The fragment that shows a run's slide at its region and with its overlays. */
export function fragmentOfRun(run: Run): string {
  const region = regionOf(run.parameters) as { plane?: { z?: number; t?: number } } | undefined;
  const entries = firstOverlaysOf(run, store.state.pipelines).map((output) => ["overlay", overlayKey(run, output)]);
  const bounds = region && regionBounds(region);
  if (bounds) {
    const { minX, minY, maxX, maxY } = bounds;
    const zoom = REGION_SHARE * Math.min(innerWidth / (maxX - minX), innerHeight / (maxY - minY));
    const view = { x: (minX + maxX) / 2, y: (minY + maxY) / 2, zoom, z: region.plane?.z, t: region.plane?.t };
    entries.unshift(...Object.entries(view).flatMap(([key, value]) => (value === undefined ? [] : [[key, String(value)]])));
  }
  return `#${new URLSearchParams(entries)}`;
}

export function showOnSlide(run: Run): void {
  navigate(`/view/${run.inputs[0]}${fragmentOfRun(run)}`);
}

export function linkOverlays({ viewer, overlays }: Pane): void {
  /** They wait until the runs and pipelines are loaded. */
  let linked: string[] = [];
  const write = (): void => {
    // A slide that closes because the login has ended keeps its address.
    if (store.state.slide) writeAddress(viewer, { overlay: overlayEntries(overlays) });
  };
  const show = async (): Promise<void> => {
    if (!(store.state.runs && store.state.pipelines)) return;
    const wanted = linked;
    if (wanted.length > 0) await Promise.allSettled(wanted.flatMap((entry) => /^r-\w+/.exec(entry) ?? []).map((id) => runs.find(id)));
    if (wanted !== linked) return;
    const sources = runs.on(viewer.slide?.id).flatMap((run) => overlays.sourcesOf(run));
    for (const [key, share, hex] of linked.splice(0).map((entry) => entry.split(","))) {
      const source = sources.find((candidate) => candidate.key === key);
      const opacity = Math.min(1, Math.max(0.05, Number(share) / 100)) || undefined;
      if (source) void overlays.add(source, opacity, Object.values(MASK_COLOURS).find((colour) => colour === `#${hex}`));
      else notices.show("The link's analysis result is not shown, because it was deleted or you may not see it.", "warn");
    }
    write();
  };
  onAddress(viewer, () => {
    linked = viewer.slide ? readAddress("overlay") : [];
    void show();
  });
  store.watch(["runs", "pipelines"], () => linked.length > 0 && show());
  overlays.onChange(write);
  let preparation = 0;
  store.watch(["runs", "pipelines", "slide"], () => {
    preparation ||= window.setTimeout(() => {
      preparation = 0;
      overlays.prepare();
    }, PREPARE_AFTER_MS);
  });
}

function overlayEntries(overlays: Overlays): string[] {
  return [...overlays.active].map(([key, { opacity, colour }]) => [key, Math.round(opacity * 100), ...(colour ? [colour.slice(1)] : [])].join(","));
}
