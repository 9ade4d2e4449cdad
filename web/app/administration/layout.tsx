// What the parts of the Manage section share.

import { ActionButtons, type Actions } from "../ui/actions.tsx";
import { type Child, Facts } from "../ui/controls.tsx";
import { Table, type TableOptions } from "../ui/table.tsx";

/** For the state of servers. */
export const WATCH_EVERY_MS = 2_000;

export function Section({ title, buttons = [], children }: { title: string; buttons?: Actions; children: Child }): Child {
  return <section class="stack"><div class="board-head"><h2>{title}</h2><ActionButtons of={buttons} /></div>{children}</section>;
}

export function tableSection<T>(options: TableOptions<T>, buttons: Actions = [], above?: Child): Child {
  return <Section title={options.label} buttons={buttons}>{above}<Table {...options} /></Section>;
}

export function properties(values: Record<string, Child>): Child {
  return <Facts kind="properties" of={values} />;
}

export function itemPath(part: string, id: string): string {
  return `/manage/${part}/${encodeURIComponent(id)}`;
}

export function itemLink(part: string, id: string, name: string): Child {
  return <a href={itemPath(part, id)}>{name}</a>;
}
