// Selects the slides of one case as inputs.

import type { Api } from "../api/api.ts";
import type { FoundCase, FoundCasePage, FoundMaterialPage } from "../api/generated.ts";
import { h, setText } from "../dom.ts";
import { count, plural } from "../format.ts";
import { icon } from "../icons.ts";
import { LatestSearch, QUERY_LENGTH_MAX, TYPING_PAUSE_MS, findMaterials } from "./picker_search.ts";
import type { Input } from "./schema.ts";
import { INPUTS_MAX } from "./slide_picker.ts";

const LISTED_MAX = 20;

export class CasePicker {
  inputs: Input[] = [];
  private readonly query = h("input", {
    type: "search",
    placeholder: "Number or description",
    "aria-label": "Find a case",
    autocomplete: "off",
    maxlength: QUERY_LENGTH_MAX,
    oninput: () => this.refresh(TYPING_PAUSE_MS),
  });
  private readonly rows = h("div", { class: "picker-rows", role: "radiogroup", "aria-label": "Cases" });
  private readonly note = h("p", { class: "muted", "aria-live": "polite" });
  private readonly search = new LatestSearch((text) => setText(this.note, text));
  private readonly head = h("div", { class: "picker-head" }, h("label", { class: "search" }, icon("search"), this.query));
  readonly element = h("div", { class: "picker" }, this.head, this.rows, this.note);

  constructor(
    private readonly api: Api,
    private readonly onChange: () => void,
  ) {}

  refresh(delayMs = 0): void {
    this.select([], "Searching");
    const show = ({ items, total }: FoundCasePage): void => {
      this.rows.replaceChildren(...items.map((found) => this.createRow(found)));
      const truncation = total > LISTED_MAX ? ` The latest ${LISTED_MAX} of ${count(total)} are listed.` : "";
      setText(this.note, total === 0 ? "No case matches." : `Choose a case.${truncation}`);
    };
    const query = new URLSearchParams({ q: this.query.value.trim(), limit: String(LISTED_MAX) });
    this.search.start(() => this.api.get<FoundCasePage>(`/v1/search/cases?${query}`), show, delayMs);
  }

  private createRow({ case: { id, name }, slide_count: slides }: FoundCase): HTMLElement {
    const show = ({ items, total }: FoundMaterialPage): void => {
      if (total > INPUTS_MAX) this.select([], `At most ${count(INPUTS_MAX)} slides can be analysed at once. Choose some under “Slides”.`);
      else this.select(items.map(({ material }) => material), `${plural(total, "slide")} selected. Slides that are added later are not included.`);
    };
    const onchange = (): void => {
      this.select([], "Loading");
      this.search.start(() => findMaterials(this.api, "slide", INPUTS_MAX, { case: id }), show);
    };
    const radio = h("input", { type: "radio", name: "case", onchange });
    return h("label", { class: "picker-row" }, radio, h("span", { class: "card-name" }, name), h("span", { class: "muted" }, plural(slides, "slide")));
  }

  private select(inputs: Input[], note: string): void {
    this.inputs = inputs;
    setText(this.note, note);
    this.onChange();
  }
}
