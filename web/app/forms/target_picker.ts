// Selects the inputs of an analysis: individual slides, slides matching a search, or the files of a space.

import type { Api } from "../api/api.ts";
import type { Material, Page } from "../api/types.ts";
import { h, setShown, setText } from "../dom.ts";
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
  private readonly chosen = new Set<string>();
  private bySpace = false;
  private readonly search = h("input", {
    type: "search",
    placeholder: "Part of the name",
    "aria-label": "Slides with this name",
    autocomplete: "off",
    oninput: () => this.show(),
  });
  private readonly all = h("button", { type: "button", class: "button", onclick: () => this.turnAll() });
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
      h("button", { type: "button", onclick: () => this.turn(bySpace) }, label);
    this.tabs = [tab("Slides", false), tab("Files in a space", true)];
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
      { class: "pair" },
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
    this.chosen.clear();
    for (const input of inputs) this.chosen.add(input);
    this.search.value = "";
    this.turn(bySpace);
    void this.learnSpaces();
  }

  get target(): Target {
    if (this.bySpace) return { space: this.space.value.trim(), prefix: this.prefix.value.trim() };
    return { inputs: [...this.chosen] };
  }

  /** The selected inputs with their names. */
  get inputs(): Input[] {
    const names = new Map(this.store.state.materials?.map(({ id, name }) => [id, name]));
    return [...this.chosen].map((id) => ({ id, name: names.get(id) ?? id }));
  }

  private turn(bySpace: boolean): void {
    this.bySpace = bySpace;
    this.tabs.forEach((tab, index) => tab.setAttribute("aria-pressed", String((index === 1) === bySpace)));
    setShown(this.slides, !bySpace);
    setShown(this.files, bySpace);
    this.show();
  }

  /** Uploaded files that match the search, selected ones first. */
  private matching(): Material[] {
    const words = this.search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const packages = packageIds(this.store.state);
    const matching = (this.store.state.materials ?? []).filter(({ id, name, origin, state }) => {
      if (this.chosen.has(id) && words.length === 0) return true;
      const isUploaded = origin === undefined && state !== "deleting" && !packages.has(id);
      return isUploaded && words.every((word) => name.toLowerCase().includes(word));
    });
    return matching.sort((a, b) => Number(this.chosen.has(b.id)) - Number(this.chosen.has(a.id)));
  }

  private turnAll(): void {
    const matching = this.matching();
    const isWhole = matching.every(({ id }) => this.chosen.has(id));
    for (const { id } of matching)
      if (isWhole) this.chosen.delete(id);
      else this.chosen.add(id);
    this.show();
  }

  private show(): void {
    const matching = this.matching();
    const isWhole = matching.length > 0 && matching.every(({ id }) => this.chosen.has(id));
    const named = this.search.value.trim() === "" ? "" : ` ${matching.length} with this name`;
    setText(this.all, isWhole ? "Deselect these" : `All${named}`);
    this.all.disabled = matching.length === 0;
    this.rows.replaceChildren(...matching.slice(0, LISTED_MAX).map((material) => this.row(material)));
    this.count(matching.length);
    this.onChange();
  }

  private row(material: Material): HTMLElement {
    const box = h("input", { type: "checkbox", value: material.id, checked: this.chosen.has(material.id) });
    box.addEventListener("change", () => {
      if (box.checked) this.chosen.add(material.id);
      else this.chosen.delete(material.id);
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
    const cut = matching > LISTED_MAX ? ` · the first ${LISTED_MAX} of ${matching} are listed` : "";
    const none = matching === 0 ? "No matches · " : "";
    setText(this.note, `${none}${plural(this.chosen.size, "slide")} selected${cut}`);
  }

  private async learnSpaces(): Promise<void> {
    const known = await this.api.get<Page<{ name: string }>>("/v1/spaces").catch(() => ({ items: [] }));
    const names = new Set([PUBLIC, ...known.items.map((space) => space.name)]);
    this.spaces.replaceChildren(...[...names].map((value) => h("option", { value })));
  }
}
