// Selects single slides and other uploaded files as inputs.

import type { Api } from "../api/api.ts";
import type { FoundMaterial } from "../api/generated.ts";
import type { Material } from "../api/types.ts";
import { h, setText } from "../dom.ts";
import { count, fileSize, plural } from "../format.ts";
import { icon } from "../icons.ts";
import { packageIds } from "../live/pipelines.ts";
import type { State, Store } from "../live/store.ts";
import { LatestSearch, QUERY_LENGTH_MAX, TYPING_PAUSE_MS, findMaterials } from "./picker_search.ts";
import type { Input } from "./schema.ts";

/** The most inputs of a run or batch. */
export const INPUTS_MAX = 1_000;
/** Further slides are found by searching. */
const LISTED_MAX = 100;

type Row = Input & { detail?: string };

export class SlidePicker {
  private selected = new Map<string, Row>();
  private found = { rows: [] as Row[], total: 0 };
  private readonly query = h("input", {
    type: "search",
    placeholder: "Name, case or sender",
    "aria-label": "Slides with this name",
    autocomplete: "off",
    maxlength: QUERY_LENGTH_MAX,
    oninput: () => this.refresh(TYPING_PAUSE_MS),
  });
  private readonly all = h("button", { type: "button", class: "button", onclick: () => this.toggleAll() });
  private readonly rows = h("div", { class: "picker-rows" });
  private readonly note = h("p", { class: "muted", "aria-live": "polite" });
  private readonly search = new LatestSearch((text) => setText(this.note, text));
  private readonly head = h("div", { class: "picker-head" }, h("label", { class: "search" }, icon("search"), this.query), this.all);
  readonly element = h("div", { class: "picker" }, this.head, this.rows, this.note);

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
    private readonly onChange: () => void,
  ) {}

  get inputs(): Input[] {
    return [...this.selected.values()];
  }

  open(ids: readonly string[]): void {
    this.selected = new Map(ids.map((id) => [id, { id, name: id }]));
    this.query.value = "";
    this.show({ rows: [], total: 0 });
    this.refresh(0);
  }

  private refresh(delayMs: number): void {
    this.all.disabled = true;
    setText(this.note, "Searching");
    this.search.start(() => Promise.all([this.find(LISTED_MAX), this.loadNames()]), ([found]) => this.show(found), delayMs);
  }

  private async find(limit: number): Promise<SlidePicker["found"]> {
    const filters = { q: this.query.value.trim() };
    const [slides, others] = await Promise.all([findMaterials(this.api, "slide", limit, filters), findMaterials(this.api, "other", limit, filters)]);
    const packages = packageIds(this.store.state);
    const files = others.items.filter(({ material }) => !packages.has(material.id));
    return { rows: [...slides.items, ...files].map(rowOf), total: slides.total + others.total - (others.items.length - files.length) };
  }

  /** Preselected inputs need not be among the results. One that cannot be read keeps its id as its name. */
  private async loadNames(): Promise<void> {
    const unnamed = this.inputs.slice(0, LISTED_MAX).filter(({ id, name }) => name === id);
    await Promise.allSettled(unnamed.map(async (row) => Object.assign(row, rowOf({ material: await this.api.get<Material>(`/v1/materials/${row.id}`) }))));
  }

  private get allSelected(): boolean {
    const { rows, total } = this.found;
    return total > 0 && this.selected.size >= total && rows.every(({ id }) => this.selected.has(id));
  }

  private toggleAll(): void {
    const select = !this.allSelected;
    const apply = (found: SlidePicker["found"]): void => {
      for (const row of found.rows) this.setSelected(row, select);
      this.show(found);
    };
    if (this.found.total > INPUTS_MAX) setText(this.note, `At most ${count(INPUTS_MAX)} can be analysed at once. Narrow the search.`);
    else if (this.found.rows.length === this.found.total) apply(this.found);
    else this.search.start(() => this.find(INPUTS_MAX), apply);
  }

  private setSelected(row: Row, selected: boolean): void {
    if (selected) this.selected.set(row.id, row);
    else this.selected.delete(row.id);
  }

  private show(found: SlidePicker["found"]): void {
    this.found = found;
    const listed = new Map(this.query.value.trim() === "" ? this.selected : []);
    for (const row of found.rows) listed.set(row.id, row);
    this.rows.replaceChildren(...[...listed.values()].slice(0, LISTED_MAX).map((row) => this.createRow(row)));
    this.all.disabled = found.total === 0;
    this.changed();
  }

  private createRow(row: Row): HTMLElement {
    const box = h("input", { type: "checkbox", value: row.id, checked: this.selected.has(row.id) });
    box.onchange = () => {
      this.setSelected(row, box.checked);
      this.changed();
    };
    return h("label", { class: "picker-row" }, box, h("span", { class: "card-name" }, row.name), h("span", { class: "muted" }, row.detail));
  }

  private changed(): void {
    const { total } = this.found;
    const named = this.query.value.trim() === "" ? "" : ` ${count(total)} with this name`;
    setText(this.all, this.allSelected ? "Deselect these" : `All${named}`);
    const truncation = total > LISTED_MAX ? ` · the first ${LISTED_MAX} of ${count(total)} are listed` : "";
    setText(this.note, `${total === 0 ? "No matches · " : ""}${plural(this.selected.size, "slide")} selected${truncation}`);
    this.onChange();
  }
}

function rowOf({ material, case_name: caseName }: Pick<FoundMaterial, "material" | "case_name">): Row {
  return { id: material.id, name: material.name, detail: caseName ?? fileSize(material) };
}
