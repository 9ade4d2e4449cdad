// Keeps the overlays in the address, and shows those that a link names.

import { runs, store } from "../../services.ts";
import { whenChanged } from "../../signals.ts";
import { notices } from "../../ui/notices.tsx";
import { readAddress } from "../../view_address.ts";
import type { Pane } from "./pane.tsx";
import { onAddress, writeAddress } from "../slide/url_fragment.ts";
import { MASK_COLOURS, type Overlays } from "../overlays/overlays.ts";

/** The first tiles come first. */
const PREPARE_AFTER_MS = 1_000;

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
  whenChanged(overlays.revision, write);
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
