// Gets the next slide of the case ready while the open one is read.

import type { Material } from "../../api/types.ts";
import { SlideTileSource } from "../../pixels/tile_source.ts";
import { isGuest, openCase, openMaterial, store } from "../../services.ts";
import { whenChanged } from "../../signals.ts";
import { tileQuery } from "./slide_colours.ts";
import type { SlideViewer } from "./slide_viewer.ts";
import { openTray } from "../../cases/tray/tray_slides.ts";

const PAUSE_MS = 500;
/** Without HTTP/2 a browser has six connections to a node. The open slide always finds some free. */
const TILES_AT_ONCE = 3;

export function prepareNextSlide(viewer: SlideViewer): void {
  // Every tile through a link counts as a viewing.
  if (isGuest) return;
  let abort = new AbortController();
  let nextId: string | undefined;
  const follow = (): void => {
    const slides = (openTray() ?? []).map(({ material }) => material);
    const at = slides.findIndex(({ id }) => id === store.state.slide?.id);
    const next = at < 0 ? undefined : slides.slice(at + 1).find(({ content }) => content?.kind === "slide");
    if (next?.id === nextId) return;
    nextId = next?.id;
    abort.abort();
    abort = new AbortController();
    // Reading an archived slide would restore it. A failure shows when the slide is opened.
    if (next && next.state !== "archived") fetchAhead(next, viewer, abort.signal).catch(() => undefined);
  };
  store.watch(["slide"], follow);
  whenChanged(openCase.slides.revision, follow);
  whenChanged(openCase.summary.revision, follow);
}

async function fetchAhead(material: Material, viewer: SlideViewer, signal: AbortSignal): Promise<void> {
  await giveWay(viewer, signal);
  const prepared = await openMaterial.prepare(material, signal);
  if (!prepared) return;
  const { slide, source } = prepared;
  const tiles = new SlideTileSource(slide, source, tileQuery(slide), () => undefined);
  const paths = tiles.previewPaths(viewer.overviewWidthMax(slide));
  while (paths.length > 0) {
    await giveWay(viewer, signal);
    await Promise.all(paths.splice(0, TILES_AT_ONCE).map((path) => source.fetchAhead(path, signal)));
  }
}

/** Waits while the open slide lacks tiles. */
async function giveWay(viewer: SlideViewer, signal: AbortSignal): Promise<void> {
  while (!viewer.state.isSettled && !signal.aborted) await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  signal.throwIfAborted();
}
