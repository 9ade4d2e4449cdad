// Filters a board by text and kind, and shows a count for each kind.

import { h, setVisible, setText } from "../dom.ts";
import { icon } from "../icons.ts";

export class FilterBar {
  readonly element: HTMLElement;
  onChange: () => void = () => {};
  private kind = "";
  private readonly search: HTMLInputElement;
  private readonly buttons = new Map<string, { button: HTMLButtonElement; count: HTMLElement }>();

  /** @param kinds key and label of each filter button */
  constructor(placeholder: string, kinds: readonly [key: string, label: string][]) {
    this.search = h("input", {
      type: "search",
      placeholder,
      "aria-label": placeholder,
      autocomplete: "off",
      oninput: () => this.onChange(),
    });
    for (const [key, label] of [["", "All"], ...kinds] as const) {
      const count = h("span", { class: "count" });
      const button = h(
        "button",
        { type: "button", "aria-pressed": String(key === ""), onclick: () => this.selectKind(key) },
        label,
        count,
      );
      this.buttons.set(key, { button, count });
    }
    const buttons = [...this.buttons.values()].map(({ button }) => button);
    this.element = h(
      "div",
      { class: "filter" },
      h("label", { class: "search" }, icon("search"), this.search),
      h("div", { class: "filter-buttons", role: "group", "aria-label": "Filter" }, ...buttons),
    );
  }

  focus(): void {
    this.search.focus();
    this.search.select();
  }

  /** Sets the search text and clears the kind filter. */
  searchFor(text: string): void {
    this.search.value = text;
    this.selectKind("");
  }

  /** Returns the items of the selected kind that contain all search words, and updates the counts. */
  apply<T>(items: readonly T[], kindOf: (item: T) => string, textOf: (item: T) => string): T[] {
    const words = this.search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const matching = words.length === 0 ? items : items.filter((item) => hasAll(textOf(item).toLowerCase(), words));
    const counts = new Map<string, number>();
    for (const item of matching) counts.set(kindOf(item), (counts.get(kindOf(item)) ?? 0) + 1);
    counts.set("", matching.length);
    for (const [key, { button, count }] of this.buttons) {
      setText(count, String(counts.get(key) ?? 0));
      // Hide empty kinds.
      setVisible(button, key === "" || key === this.kind || counts.has(key));
    }
    return this.kind === "" ? [...matching] : matching.filter((item) => kindOf(item) === this.kind);
  }

  private selectKind(kind: string): void {
    this.kind = kind;
    for (const [key, { button }] of this.buttons) button.setAttribute("aria-pressed", String(key === kind));
    this.onChange();
  }
}

function hasAll(text: string, words: readonly string[]): boolean {
  return words.every((word) => text.includes(word));
}
