// Selects the inputs of an analysis: single slides, the slides of a case, or the files of a space.

import type { Api } from "../api/api.ts";
import type { Page, Space } from "../api/types.ts";
import { h, setVisible } from "../dom.ts";
import type { State, Store } from "../live/store.ts";
import { CasePicker } from "./case_picker.ts";
import { LabelledControl } from "./field.ts";
import type { Input } from "./schema.ts";
import { SlidePicker } from "./slide_picker.ts";

/** The default space for uploads. */
const PUBLIC = "public";
/** Id of the list that suggests spaces. */
export const SPACE_LIST = "spaces";

export type Target = { inputs: string[] } | { space: string; prefix: string };

interface Tab {
  element: HTMLElement;
  inputs: Input[];
}

export class TargetPicker {
  readonly element: HTMLElement;
  onChange: () => void = () => {};
  private readonly spaces = h("datalist", { id: SPACE_LIST });
  private readonly space = new LabelledControl(h("input", { type: "text", value: PUBLIC, list: SPACE_LIST, autocomplete: "off" }), "Space");
  private readonly prefix = new LabelledControl(h("input", { type: "text", placeholder: "All files", autocomplete: "off" }), "Name begins with");
  private readonly files: Tab = { element: h("div", { class: "field-pair" }, this.space.element, this.prefix.element), inputs: [] };
  private readonly slides: SlidePicker;
  private readonly cases: CasePicker;
  private readonly buttons = new Map<Tab, HTMLElement>();
  private tab: Tab;

  constructor(
    private readonly api: Api,
    store: Store<State>,
  ) {
    this.tab = this.slides = new SlidePicker(api, store, () => this.onChange());
    this.cases = new CasePicker(api, () => this.onChange());
    const tabs = Object.entries({ Slides: this.slides, "Slides of a case": this.cases, "Files in a shared folder": this.files });
    for (const [label, tab] of tabs) this.buttons.set(tab, h("button", { type: "button", onclick: () => this.selectTab(tab) }, label));
    const bar = h("div", { class: "tabs", role: "group", "aria-label": "Inputs" }, ...this.buttons.values());
    this.element = h("div", { class: "target" }, bar, ...tabs.map(([, tab]) => tab.element), this.spaces);
  }

  /** Resets the picker with these inputs selected. */
  open(inputs: readonly string[], bySpace: boolean): void {
    this.slides.open(inputs);
    this.selectTab(bySpace ? this.files : this.slides);
    void this.loadSpaces();
  }

  get target(): Target {
    if (this.tab === this.files) return { space: this.space.control.value.trim(), prefix: this.prefix.control.value.trim() };
    return { inputs: this.inputs.map(({ id }) => id) };
  }

  /** The selected inputs with their names. */
  get inputs(): Input[] {
    return this.tab.inputs;
  }

  private selectTab(selected: Tab): void {
    this.tab = selected;
    for (const [tab, button] of this.buttons) {
      button.setAttribute("aria-pressed", String(tab === selected));
      setVisible(tab.element, tab === selected);
    }
    if (selected === this.cases) this.cases.refresh();
    this.onChange();
  }

  private async loadSpaces(): Promise<void> {
    const known = await this.api.get<Page<Space>>("/v1/spaces").catch(() => ({ items: [] }));
    const names = new Set([PUBLIC, ...known.items.map((space) => space.name)]);
    this.spaces.replaceChildren(...[...names].map((value) => h("option", { value })));
  }
}
