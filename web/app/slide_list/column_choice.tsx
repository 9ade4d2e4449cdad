// Lets people choose one column, or those that the table shows.

import { parameter, parameters, setParameters } from "../router.ts";
import { filteredColumns, listIn } from "../studies/selection.ts";
import { Button, type Child } from "../ui/controls.tsx";
import { Dialog, openDialog } from "../ui/dialog.tsx";
import { Checkbox, Labelled } from "../ui/fields.tsx";
import { type Column, fullTitle, isMain } from "./columns.ts";

interface Props {
  title: string;
  columns: Column[];
  value: string;
  choose: (name: string) => void;
  /** What choosing no column is called, if that is possible. */
  none?: string;
}

export function ColumnSelect({ title, columns, value, choose, none }: Props): Child {
  return (
    <Labelled title={title}>
      <select value={value} onChange={({ currentTarget }) => choose(currentTarget.value)}>
        {none && <option value="">{none}</option>}
        {columns.map((column) => (
          <option key={column.name} value={column.name}>
            {fullTitle(column)}
          </option>
        ))}
      </select>
    </Labelled>
  );
}

/** The address has only the differences from the usual, so that a later sheet or analysis still appears. */
export function shownColumns(all: Column[]): Column[] {
  const hidden = listIn(parameter("hide"));
  const added = [...listIn(parameter("show")), ...filteredColumns(parameters.value), parameter("sort")];
  return all.filter((column) => !hidden.includes(column.name) && (isMain(column, all) || added.includes(column.name)));
}

function setShown(name: string, isShown: boolean): void {
  const changed = (list: string, hasIt: boolean): string => {
    const names = listIn(parameter(list)).filter((other) => other !== name);
    if (hasIt) names.push(name);
    return names.length > 0 ? JSON.stringify(names) : "";
  };
  setParameters({ show: changed("show", isShown), hide: changed("hide", !isShown) });
}

export function chooseColumns(all: Column[]): Promise<void> {
  return openDialog(({ close }) => {
    const shown = shownColumns(all);
    return (
      <Dialog title="Choose columns" close={close} footer={<Button onClick={close}>Done</Button>}>
        {all.map((column) => (
          <Checkbox
            key={column.name}
            label={fullTitle(column)}
            checked={shown.includes(column)}
            set={(isShown) => setShown(column.name, isShown)}
          />
        ))}
      </Dialog>
    );
  });
}
