// The button that shares the open slide's files, for those who may change the slide.

import type { FoundMaterial, Material } from "../../api/generated.ts";
import { type SearchPage, searchPath } from "../../api/search.ts";
import { h, setVisible } from "../../dom.ts";
import { SHARE_ACTION, shareFiles } from "../../forms/share_dialog.ts";
import type { ViewerDeps } from "../deps.ts";
import { textButton } from "../panel_widgets.ts";

export function createShareButton({ api, store }: ViewerDeps): HTMLElement {
  const button = textButton(SHARE_ACTION, () => {
    const { material } = store.state;
    if (material) void shareFiles(api, { material: material.id }, material.name);
  });
  // Only search results tell the caller's rights, and a search cannot name an id.
  const mayChange = async ({ id, created_at: from }: Material): Promise<boolean> => {
    const before = new Date(Date.parse(from) + 1).toISOString();
    const { items } = await api.get<SearchPage<FoundMaterial>>(searchPath("materials", { from, before, limit: 100 }));
    return items.some((found) => found.material.id === id && found.may_change);
  };
  // Asking when the panel opens spares a search for every slide.
  const holder = h("div", { class: "control-group" }, button);
  const update = async (): Promise<void> => {
    const { material, me } = store.state;
    setVisible(button, me?.administrator === true);
    if (!material || !me || me.administrator || me.role === "viewer" || holder.offsetParent === null) return;
    const allowed = await mayChange(material).catch(() => false);
    if (store.state.material?.id === material.id) setVisible(button, allowed);
  };
  new IntersectionObserver(() => void update()).observe(holder);
  let shown = "";
  store.watch(["material", "me"], ({ material, me }) => {
    const key = JSON.stringify([material?.id, me?.name, me?.administrator]);
    if (key !== shown) void update();
    shown = key;
  });
  return holder;
}
