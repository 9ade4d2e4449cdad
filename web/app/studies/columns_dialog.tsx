// Shows how a space's attributes are read, and corrects that.

import type { ColumnDescription, CorrectedColumns, SelectionPage, ValueType } from "../api/generated.ts";
import { capitalise } from "../format.ts";
import { api } from "../services.ts";
import { ActionButton, Pending } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { Dialog, openDialog, openForm } from "../ui/dialog.tsx";
import { amount, choice, prose } from "../ui/dialog_fields.tsx";
import { useLoad } from "../ui/hooks.ts";
import { notices } from "../ui/notices.tsx";
import { withQuery } from "./selection.ts";

const TYPES: Record<ValueType, string> = { text: "Text", number: "Number", truth: "True or false", date: "Date" };

export function showColumns(space: string): Promise<void> {
  return openDialog(({ close }) => <ColumnsDialog space={space} close={close} />);
}

function ColumnsDialog({ space, close }: { space: string; close: () => void }): Child {
  const path = withQuery("/v1/selection", { space, described: "true", limit: "1" });
  const loaded = useLoad(() => api.get<SelectionPage>(path), [path]);
  const columns = loaded.value?.descriptions ?? [];
  const correction = (column: ColumnDescription): Child => (
    <ActionButton
      label="Correct"
      subject={column.name}
      run={() => correct(space, column, columns).then(loaded.reload)}
    />
  );
  return (
    <Dialog title="Columns" kind="attach" close={close}>
      <p>Filters, sorting and downloads read the attributes like this. A correction changes no stored value.</p>
      {loaded.value ? <ColumnTable columns={columns} action={correction} /> : <Pending of={loaded} />}
    </Dialog>
  );
}

export function ColumnTable({
  columns,
  action,
}: {
  columns: ColumnDescription[];
  action?: (column: ColumnDescription) => Child;
}): Child {
  return (
    <table class="described-columns" aria-label="Columns">
      <thead>
        <tr>
          <th scope="col">Column</th>
          <th scope="col">Type</th>
          <th scope="col">Missing values</th>
          {action && <th scope="col">Actions</th>}
        </tr>
      </thead>
      <tbody>
        {columns.map((column) => (
          <tr key={column.name}>
            <th scope="row">{column.name}</th>
            <td>{TYPES[column.type] + (column.is_percent ? " in %" : "")}</td>
            <td>{column.missing.join(", ")}</td>
            {action && <td>{action(column)}</td>}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function correct(space: string, column: ColumnDescription, all: ColumnDescription[]): Promise<unknown> {
  return openForm({
    title: `Correct “${column.name}”`,
    fields: {
      type: choice("Type", TYPES, column.type),
      marks: prose("Texts that mean a missing value, one on each line", column.missing.join("\n")),
      position: amount("Position", 1, all.indexOf(column) + 1, all.length),
    },
    action: "Correct",
    send: async ({ type, marks, position }) => {
      const missing = marks.split("\n").flatMap((line) => line.trim() || []);
      const words = column.missing.filter((mark) => !missing.includes(mark));
      // A type that nobody has chosen follows the marks.
      const chosen = type === column.type ? {} : { type };
      const request = { columns: [column.name], missing, words, position, ...chosen };
      const { notes } = await api.post<CorrectedColumns>(withQuery("/v1/columns", { space }), request);
      if (notes.length > 0) notices.show(`${notes.map(capitalise).join(". ")}.`, "warn");
    },
  });
}
