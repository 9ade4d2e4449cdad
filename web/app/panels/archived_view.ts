// Shows the overview of an archived slide, and the progress of its restore.

import OpenSeadragon from "openseadragon";
import type { Api } from "../api/api.ts";
import { loadPreview, startRestore } from "../api/archive.ts";
import type { Material } from "../api/types.ts";
import { h, setText, setVisible } from "../dom.ts";
import { fileSize } from "../format.ts";
import type { State, Store } from "../live/store.ts";
import { actionButton } from "../tables/action.ts";
import { showBar } from "./material_card.ts";
import { materialState } from "./material_state.ts";

export function createArchivedView(api: Api, store: Store<State>): HTMLElement {
  const title = h("h1");
  const text = h("p", { "aria-live": "polite" });
  const bar = h("span", { class: "bar" }, h("span"));
  const restore = actionButton(["Restore from the archive", () => shown && startRestore(api, shown.id)]);
  const overview = h("div", { class: "archived-overview" });
  const element = h("div", { class: "archived-view", hidden: true }, h("div", { class: "archived-status" }, title, text, bar, restore), overview);
  let shown: { id: string; abort: AbortController } | undefined;

  store.watch(["material", "access"], ({ material: open, access }) => {
    const material = open?.state === "archived" && access !== "none" ? open : undefined;
    setVisible(element, material !== undefined);
    if (material?.id !== shown?.id) {
      shown?.abort.abort();
      shown = material && { id: material.id, abort: new AbortController() };
      // The status above already tells why an archive fails.
      if (shown) showOverview(api, shown.id, overview, shown.abort.signal).catch(() => undefined);
    }
    setText(title, material?.name ?? "");
    setText(text, material ? describe(material) : "");
    showBar(bar, material && materialState(material).progress);
    setVisible(restore, material?.archive?.state === "archived");
  });
  return element;
}

function describe(material: Material): string {
  if (material.archive?.state !== "restoring") return "This file is in the archive.";
  if (material.archive.failing) return "The archive cannot be read at the moment. The restore continues when it can. Tell an administrator.";
  return `Restoring ${fileSize(material)} from the archive: ${material.archive.percent ?? 0} %. It opens here when that is done.`;
}

async function showOverview(api: Api, id: string, element: HTMLElement, signal: AbortSignal): Promise<void> {
  const image = await loadPreview(api, id, "overview", signal);
  if (!image) return;
  if (signal.aborted) return URL.revokeObjectURL(image.src);
  const viewer = OpenSeadragon({ element, drawer: "canvas", showNavigationControl: false, maxZoomPixelRatio: 2, tileSources: { type: "image", url: image.src } });
  viewer.canvas.role = "img";
  viewer.canvas.ariaLabel = "Overview in low resolution";
  signal.onabort = () => {
    viewer.destroy();
    URL.revokeObjectURL(image.src);
  };
}
