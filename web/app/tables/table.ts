// A table that shows one page of a list, with buttons for each row.

import type { PageSource } from "../api/paging.ts";
import { problemText } from "../api/problem.ts";
import { type Child, KeyedList, h, setText, setVisible } from "../dom.ts";
import { type Action, type Actions, actionButton, available } from "./action.ts";

export type Column<T> = readonly [title: string, cell: (item: T) => Child];

export interface TableOptions<T> {
  label: string;
  source: PageSource<T>;
  key: (item: T) => string;
  /** The first column names the row. */
  columns: readonly Column<T>[];
  /** Shown if there are no rows. */
  empty: string;
  actions?: (item: T) => Actions;
  /** Called after a row's action, instead of reloading only this table. */
  onChange?: () => unknown;
}

export class Table<T> {
  readonly element: HTMLElement;
  private readonly scroller: HTMLElement;
  private readonly rows: KeyedList<T, Row<T>>;
  private readonly note = h("p", { class: "muted", role: "status" }, "Loading …");
  private readonly position = h("span", { "aria-live": "polite" });
  private readonly previous = h("button", { type: "button", class: "button" }, "Previous");
  private readonly next = h("button", { type: "button", class: "button" }, "Next");
  private readonly pager = h("div", { class: "pager", hidden: true }, this.previous, this.position, this.next);
  /** Cursors of the pages after the first, up to the current one. */
  private cursors: string[] = [];
  private latestRequest = 0;

  constructor(private readonly options: TableOptions<T>) {
    const { label, columns, actions, key, onChange = () => this.reload() } = options;
    const titles = [...columns.map(([title]) => title), ...(actions ? ["Actions"] : [])];
    const head = h("thead", {}, h("tr", {}, ...titles.map((title) => h("th", { scope: "col" }, title))));
    const body = h("tbody");
    const table = h("table", { "aria-label": label, class: actions && "with-actions" }, head, body);
    this.rows = new KeyedList(body, key, () => new Row(options, onChange));
    this.scroller = h("div", { class: "table-scroll", tabindex: 0, role: "group", "aria-label": label, hidden: true }, table);
    this.element = h("div", { class: "data-table", tabindex: -1 }, this.scroller, this.note, this.pager);
    void this.reload();
  }

  /** Loads the current page again, or the page that `cursors` leads to. `[]` is the first page. */
  async reload(cursors = this.cursors): Promise<void> {
    const request = (this.latestRequest += 1);
    this.cursors = cursors;
    try {
      const { items, next_cursor: next } = await this.options.source(cursors.at(-1));
      if (request !== this.latestRequest) return;
      if (items.length === 0 && cursors.length > 0) return await this.reload(cursors.slice(0, -1));
      this.show(items, cursors, next);
    } catch (thrown) {
      if (request !== this.latestRequest) return;
      this.note.replaceChildren(`${problemText(thrown)} `, actionButton(["Try again", () => this.reload()]));
    }
  }

  private show(items: T[], cursors: string[], next: string | undefined): void {
    const hadFocus = this.element.contains(document.activeElement);
    this.rows.show(items);
    setVisible(this.scroller, items.length > 0);
    setText(this.note, items.length > 0 ? "" : this.options.empty);
    setVisible(this.pager, cursors.length > 0 || next !== undefined);
    setText(this.position, `Page ${cursors.length + 1}`);
    this.previous.ariaDisabled = String(cursors.length === 0);
    this.previous.onclick = () => void this.reload(cursors.slice(0, -1));
    this.next.ariaDisabled = String(next === undefined);
    this.next.onclick = next === undefined ? null : () => void this.reload([...cursors, next]);
    if (hadFocus && !this.element.contains(document.activeElement)) this.element.focus();
  }
}

/** Replaces only the cells that have changed, which keeps the focus and selected text. */
class Row<T> {
  readonly element = h("tr");
  private readonly actions = h("div", { class: "actions" });
  private readonly buttons = new Map<string, { element: HTMLElement; run: Action[1] }>();

  constructor(
    private readonly options: TableOptions<T>,
    private readonly onChange: () => unknown,
  ) {
    this.element.append(...options.columns.map(() => h("td")));
    if (options.actions) this.element.append(h("td", {}, this.actions));
  }

  update(item: T): void {
    const { cells } = this.element;
    this.options.columns.forEach(([title, content], index) => {
      const cell = h("td", { "data-title": title }, content(item));
      if (!cells[index]?.isEqualNode(cell)) cells[index]?.replaceWith(cell);
    });
    this.showActions(available(this.options.actions?.(item) ?? []), cells[0]?.textContent ?? "");
  }

  /** Buttons that stay are not moved, because that would take their focus. */
  private showActions(actions: Action[], name: string): void {
    for (const [label, { element }] of this.buttons) if (!actions.some(([other]) => other === label)) element.remove();
    actions.forEach(([label, run], index) => {
      const runLatest = (): unknown => this.buttons.get(label)?.run();
      const element = this.buttons.get(label)?.element ?? actionButton([label, runLatest], this.onChange, name);
      this.buttons.set(label, { element, run });
      if (!element.parentElement) this.actions.insertBefore(element, this.actions.children[index] ?? null);
    });
  }
}
