// The parts of a page of settings: a heading with buttons, above a table or facts.

import { ActionButtons, type Actions } from "./actions.tsx";
import { type Child, Facts } from "./controls.tsx";
import { Table, type TableOptions } from "./table.tsx";

export function Section({
  title,
  buttons = [],
  children,
}: {
  title: string;
  buttons?: Actions;
  children: Child;
}): Child {
  return (
    <section class="stack">
      <div class="board-head">
        <h2>{title}</h2>
        <ActionButtons of={buttons} />
      </div>
      {children}
    </section>
  );
}

export function tableSection<T>(options: TableOptions<T>, buttons: Actions = [], above?: Child): Child {
  return (
    <Section title={options.label} buttons={buttons}>
      {above}
      <Table {...options} />
    </Section>
  );
}

export function properties(values: Record<string, Child>): Child {
  return <Facts kind="properties" of={values} />;
}
