// The list on the left: search, slides or results, cards.

import type { Material } from "../api/types.ts";
import { KeyedList, h, setVisible, setText } from "../dom.ts";
import { plural } from "../format.ts";
import { icon } from "../icons.ts";
import { packageIds } from "../live/pipelines.ts";
import type { State, Store } from "../live/store.ts";
import { MaterialCard } from "./material_card.ts";
import type { Thumbnails } from "./thumbnails.ts";

const AGES_EVERY_MS = 30_000;

export class MaterialList {
  readonly element: HTMLElement;
  private readonly search = h("input", {
    type: "search",
    placeholder: "Search by name",
    "aria-label": "Search by name",
    autocomplete: "off",
    oninput: () => this.show(),
  });
  private readonly tabs: HTMLButtonElement[];
  private readonly note = h("p", { class: "list-note", "aria-live": "polite" });
  private readonly cards: KeyedList<Material, MaterialCard>;
  private readonly scroller = h("div", { class: "list-cards" });
  private results = false;
  private selected: string | undefined;

  /** @param head placed above the list */
  constructor(private readonly store: Store<State>, thumbnails: Thumbnails, head: HTMLElement) {
    this.cards = new KeyedList(this.scroller, (material) => material.id, (material) => {
      return new MaterialCard(material, thumbnails);
    });
    const tab = (label: string, results: boolean): HTMLButtonElement =>
      h("button", { type: "button", "aria-pressed": String(results === this.results), onclick: () => this.selectTab(results) }, label);
    this.tabs = [tab("Slides", false), tab("Results", true)];
    this.element = h(
      "nav",
      { class: "list", "aria-label": "Materials" },
      head,
      h("label", { class: "search" }, icon("search"), this.search),
      h("div", { class: "tabs", role: "group", "aria-label": "Kind" }, ...this.tabs),
      this.scroller,
      this.note,
    );
    store.watch(["materials", "openId", "pipelines"], () => this.show());
    setInterval(() => this.show(), AGES_EVERY_MS);
  }

  focusSearch(): void {
    this.search.focus();
    this.search.select();
  }

  /** Returns the id of the next or previous material in the filtered list. */
  neighbour(step: 1 | -1): string | undefined {
    const ids = this.visibleMaterials().map((material) => material.id);
    const at = ids.indexOf(this.store.state.openId ?? "");
    return at < 0 ? ids[0] : ids[at + step];
  }

  private selectTab(results: boolean): void {
    this.results = results;
    this.tabs.forEach((tab, index) => tab.setAttribute("aria-pressed", String((index === 1) === results)));
    this.show();
  }

  private visibleMaterials(): Material[] {
    const words = this.search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const materials = this.store.state.materials ?? [];
    const packages = packageIds(this.store.state);
    const matching = materials.filter((material) => {
      if (packages.has(material.id)) return false;
      const name = material.name.toLowerCase();
      return (material.origin !== undefined) === this.results && words.every((word) => name.includes(word));
    });
    return matching.sort((a, b) => b.created_at.localeCompare(a.created_at) || a.id.localeCompare(b.id));
  }

  private show(): void {
    const { materials, materialsTruncated, openId } = this.store.state;
    if (openId !== this.selected) {
      this.selected = openId;
      const open = materials?.find((material) => material.id === openId);
      if (open && (open.origin !== undefined) !== this.results) this.selectTab(open.origin !== undefined);
    }
    const visibleMaterials = this.visibleMaterials();
    this.cards.show(visibleMaterials);
    for (const card of this.scroller.children) {
      const current = (card as HTMLElement).dataset["open"] === openId;
      if (current) card.setAttribute("aria-current", "page");
      else card.removeAttribute("aria-current");
    }
    const empty = this.search.value ? "No matches." : this.results ? "No results yet." : "No slides yet.";
    const truncationNote = materialsTruncated ? `The first ${plural(materials?.length ?? 0, "file")} are listed.` : "";
    setText(this.note, materials && visibleMaterials.length === 0 ? empty : truncationNote);
    setVisible(this.note, this.note.textContent !== "");
  }
}
