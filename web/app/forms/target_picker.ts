// Selects the inputs of an analysis: individual slides, slides matching a search, or the files of a space.

import type { Api } from "../api/api.ts";
import type { Material, Page, Space } from "../api/types.ts";
import { h, setVisible, setText } from "../dom.ts";
import { fileSize, plural } from "../format.ts";
import { icon } from "../icons.ts";
import { packageIds } from "../live/pipelines.ts";
import type { State, Store } from "../live/store.ts";
import type { Input } from "./schema.ts";

/** Further slides are found by searching. */
const LISTED_MAX = 100;
/** The default space for uploads. */
const PUBLIC = "public";

export type Target = { inputs: string[] } | { space: string; prefix: string };

export class TargetPicker {
  readonly element: HTMLElement;
  onChange: () => void = () => {};
  private readonly selected = new Set<string>();
  private bySpace = false;
  private readonly search = h("input", {
    type: "search",
    placeholder: "Part of the name",
    "aria-label": "Slides with this name",
    autocomplete: "off",
    oninput: () => this.show(),
  });
  private readonly all = h("button", { type: "button", class: "button", onclick: () => this.toggleAll() });
  private readonly rows = h("div", { class: "picker-rows" });
  private readonly note = h("p", { class: "muted", "aria-live": "polite" });
  private readonly tabs: HTMLButtonElement[];
  private readonly slides: HTMLElement;
  private readonly files: HTMLElement;
  private readonly spaces = h("datalist", { id: "spaces" });
  private readonly space = h("input", {
    type: "text",
    value: PUBLIC,
    list: "spaces",
    "aria-label": "Space",
    autocomplete: "off",
    oninput: () => this.onChange(),
  });
  private readonly prefix = h("input", {
    type: "text",
    placeholder: "All files",
    "aria-label": "Name begins with",
    autocomplete: "off",
  });

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    const tab = (label: string, bySpace: boolean): HTMLButtonElement =>
      h("button", { type: "button", onclick: () => this.selectTab(bySpace) }, label);
    this.tabs = [tab("Slides", false), tab("Files in a shared folder", true)];
    this.slides = h(
      "div",
      { class: "picker" },
      h("div", { class: "picker-head" }, h("label", { class: "search" }, icon("search"), this.search), this.all),
      this.rows,
      this.note,
    );
    const labelled = (text: string, control: HTMLElement): HTMLElement =>
      h("div", { class: "field" }, h("label", {}, text), control);
    this.files = h(
      "div",
      { class: "field-pair" },
      labelled("Space", this.space),
      labelled("Name begins with", this.prefix),
      this.spaces,
    );
    this.element = h(
      "div",
      { class: "target" },
      h("div", { class: "tabs", role: "group", "aria-label": "Inputs" }, ...this.tabs),
      this.slides,
      this.files,
    );
  }

  /** Resets the picker with these inputs selected. */
  open(inputs: readonly string[], bySpace: boolean): void {
    this.selected.clear();
    for (const input of inputs) this.selected.add(input);
    this.search.value = "";
    this.selectTab(bySpace);
    void this.loadSpaces();
  }

  get target(): Target {
    if (this.bySpace) return { space: this.space.value.trim(), prefix: this.prefix.value.trim() };
    return { inputs: [...this.selected] };
  }

  /** The selected inputs with their names. */
  get inputs(): Input[] {
    const names = new Map(this.store.state.materials?.map(({ id, name }) => [id, name]));
    return [...this.selected].map((id) => ({ id, name: names.get(id) ?? id }));
  }

  private selectTab(bySpace: boolean): void {
    this.bySpace = bySpace;
    this.tabs.forEach((tab, index) => tab.setAttribute("aria-pressed", String((index === 1) === bySpace)));
    setVisible(this.slides, !bySpace);
    setVisible(this.files, bySpace);
    this.show();
  }

  /** Uploaded files that match the search, selected ones first. */
  private matching(): Material[] {
    const words = this.search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const packages = packageIds(this.store.state);
    const matching = (this.store.state.materials ?? []).filter(({ id, name, origin, state }) => {
      if (this.selected.has(id) && words.length === 0) return true;
      const isUploaded = origin === undefined && state !== "deleting" && !packages.has(id);
      return isUploaded && words.every((word) => name.toLowerCase().includes(word));
    });
    return matching.sort((a, b) => Number(this.selected.has(b.id)) - Number(this.selected.has(a.id)));
  }

  private toggleAll(): void {
    const matching = this.matching();
    const allSelected = matching.every(({ id }) => this.selected.has(id));
    for (const { id } of matching)
      if (allSelected) this.selected.delete(id);
      else this.selected.add(id);
    this.show();
  }

  private show(): void {
    const matching = this.matching();
    const allSelected = matching.length > 0 && matching.every(({ id }) => this.selected.has(id));
    const named = this.search.value.trim() === "" ? "" : ` ${matching.length} with this name`;
    setText(this.all, allSelected ? "Deselect these" : `All${named}`);
    this.all.disabled = matching.length === 0;
    this.rows.replaceChildren(...matching.slice(0, LISTED_MAX).map((material) => this.row(material)));
    this.count(matching.length);
    this.onChange();
  }

  private row(material: Material): HTMLElement {
    const box = h("input", { type: "checkbox", value: material.id, checked: this.selected.has(material.id) });
    box.addEventListener("change", () => {
      if (box.checked) this.selected.add(material.id);
      else this.selected.delete(material.id);
      this.count(this.matching().length);
      this.onChange();
    });
    return h(
      "label",
      { class: "picker-row" },
      box,
      h("span", { class: "card-name" }, material.name),
      h("span", { class: "muted" }, fileSize(material)),
    );
  }

  private count(matching: number): void {
    const truncationNote = matching > LISTED_MAX ? ` · the first ${LISTED_MAX} of ${matching} are listed` : "";
    const none = matching === 0 ? "No matches · " : "";
    setText(this.note, `${none}${plural(this.selected.size, "slide")} selected${truncationNote}`);
  }

  private async loadSpaces(): Promise<void> {
    const known = await this.api.get<Page<Space>>("/v1/spaces").catch(() => ({ items: [] }));
    const names = new Set([PUBLIC, ...known.items.map((space) => space.name)]);
    this.spaces.replaceChildren(...[...names].map((value) => h("option", { value })));
  }
}
