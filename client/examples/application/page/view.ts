// Shows a slide in OpenSeadragon. The tiles come straight from the nodes.

import OpenSeadragon from "openseadragon";
import { withRetries } from "./requests.ts";
import { Ticket } from "./ticket.ts";

let viewer: OpenSeadragon.Viewer | undefined;

export function closeSlide(): void {
  viewer?.destroy();
  viewer = undefined;
}

export async function viewSlide(element: HTMLElement, server: string, slide: string): Promise<void> {
  closeSlide();
  const opened = OpenSeadragon({
    element,
    crossOriginPolicy: "Anonymous",
    // For a few seconds after a node has died, tiles are still sent to it. By default they would stay missing.
    tileRetryMax: 30,
    tileRetryDelay: 1000,
    timeout: 10_000,
    showNavigationControl: false,
  });
  viewer = opened;
  const ticket = new Ticket(slide);
  opened.world.addHandler("add-item", ({ item }) => useTicket(item.source, ticket));
  await withRetries(async () => {
    const tileSource = await ticket.addTo(`${server}/dzi/${slide}.dzi`);
    if (viewer !== opened) return;
    await new Promise((success, error) => opened.addTiledImage({ tileSource, success, error }));
  });
}

/** OpenSeadragon remembers each tile's address, so the present ticket is put in just before each try. */
function useTicket(source: OpenSeadragon.TileSource, ticket: Ticket): void {
  const download = source.downloadTileStart.bind(source);
  source.downloadTileStart = async (job) => {
    try {
      job.src = await ticket.addTo(job.src);
      download(job);
    } catch (error) {
      job.fail(String(error), null);
    }
  };
}
