// Shared dependencies of the Manage section.

import type { Api } from "../api/api.ts";
import type { Me } from "../api/generated.ts";
import { type Child, h } from "../dom.ts";
import { type Actions, actionButton, available } from "../tables/action.ts";
import { Table, type TableOptions } from "../tables/table.ts";

export interface Context {
  api: Api;
  me: Me;
  navigate: (path: string) => void;
  notify: (text: string) => void;
  /** Loads the whole part again. */
  reload: () => void;
  /** Repeats a task while the part is shown. */
  repeat: (task: () => Promise<void>) => void;
}

/** A heading with buttons, and its content. `after` is called after each action. */
export function section(title: string, actions: Actions, after: (() => unknown) | undefined, ...content: Child[]): HTMLElement {
  const buttons = h("div", { class: "actions" }, ...available(actions).map((action) => actionButton(action, after)));
  return h("section", { class: "stack" }, h("div", { class: "board-head" }, h("h2", {}, title), buttons), ...content);
}

export function tableSection<T>(options: TableOptions<T>, actions: Actions = []): HTMLElement {
  const table = new Table(options);
  return section(options.label, actions, options.onChange ?? (() => table.reload()), table.element);
}

/** Leaves out properties that have no value. */
export function properties(values: Record<string, string | undefined>): HTMLElement {
  const rows = Object.entries(values).flatMap(([title, value]) => (value ? [h("dt", {}, title), h("dd", {}, value)] : []));
  return h("dl", { class: "properties" }, ...rows);
}

export function itemPath(part: string, id: string): string {
  return `/manage/${part}/${encodeURIComponent(id)}`;
}

export function itemLink(part: string, id: string, name: string): HTMLElement {
  return h("a", { href: itemPath(part, id) }, name);
}
