// What can be done with a whole list, or with its ticked files. Rare actions are in a menu.

import { deleteFiles } from "../file_actions/selection_actions.tsx";
import { correctPixelSize, correctSelection } from "../files/pixel_size.ts";
import { count, plural } from "../format.ts";
import { parameter, setParameters } from "../router.ts";
import { startAnalysis } from "../runs/form/analysis_dialog.tsx";
import { downloads } from "../services.ts";
import { listIn, onlySlides } from "../studies/selection.ts";
import { downloadTable, tableQuery } from "../studies/table_download.ts";
import { type Action, ActionButton, ActionButtons, type Actions, available } from "../ui/actions.tsx";
import { Button, type Child, IconButton } from "../ui/controls.tsx";
import { Dialog, openDialog } from "../ui/dialog.tsx";
import { chooseColumns } from "./column_choice.tsx";
import type { Column } from "./columns.ts";
import type { Rows } from "./rows.ts";
import type { Ticks } from "./ticks.tsx";
import { askForNewColumn, askForValue } from "./typed_values.ts";

export function MenuButton({ label, actions }: { label: string; actions: Actions }): Child {
  const show = (): Promise<void> =>
    openDialog(({ close }) => {
      const closing = ([title, run]: Action): Action => [
        title,
        () => {
          close();
          return run();
        },
      ];
      return (
        <Dialog title={label} close={close}>
          <ActionButtons kind="action-list" of={available(actions).map(closing)} />
        </Dialog>
      );
    });
  return <IconButton icon="more" label={label} aria-haspopup="dialog" onClick={show} />;
}

export function mayChangeAny(rows: Rows): boolean {
  return rows.loaded().some((row) => row.may_change);
}

/** Starts an analysis of all slides of the list, if the user may. */
function analysisOf({ query, page }: Rows): (() => void) | undefined {
  const { space, prefix = "", filter = "" } = query;
  if (space === undefined || !page?.may_analyse || page.slides === 0) return undefined;
  return () => startAnalysis({ selection: onlySlides({ space, prefix, filter }), slides: page.slides });
}

export function AnalyseButton({ rows }: { rows: Rows }): Child {
  const analyse = analysisOf(rows);
  return (
    analyse && (
      <Button kind="primary wide-only" onClick={analyse}>{`Analyse ${plural(rows.page?.slides ?? 0, "slide")}`}</Button>
    )
  );
}

async function addColumn(columns: Column[]): Promise<void> {
  const name = await askForNewColumn(columns);
  if (name) setParameters({ view: "table", new: JSON.stringify([...listIn(parameter("new")), name]) });
}

async function showColumns(space: string): Promise<unknown> {
  const dialog = await import("../studies/columns_dialog.tsx");
  return dialog.showColumns(space);
}

export function listActions(rows: Rows, columns: Column[]): Actions {
  const { space, batch = "", prefix = "", filter = "" } = rows.query;
  const table = tableQuery(rows.query);
  const shown = parameter("view") === "regions" ? "regions" : "slides";
  const kind = space === undefined ? "all" : shown;
  const name = space ?? batch;
  const mayChange = mayChangeAny(rows);
  const analyse = analysisOf(rows);
  const actions: Actions = [
    analyse && ["Analyse these slides", analyse],
    ["Choose columns", () => chooseColumns(columns)],
    mayChange && ["Add a column", () => addColumn(columns)],
    ["Download for Excel", () => downloadTable(table, name, "xlsx", kind)],
    ["Download table", () => downloadTable(table, name, "csv", kind)],
  ];
  if (space === undefined) return actions;
  const selection = { space, prefix, filter };
  return [
    ...actions,
    ["Download measurements of marks", () => downloadTable({ ...selection, marks: "true" }, `${name} marks`)],
    mayChange && rows.page?.descriptions && ["Types of columns", () => showColumns(space)],
    mayChange && ["Correct pixel size", () => correctSelection(onlySlides(selection))],
  ];
}

export function TickedBar({ rows, ticks, columns }: { rows: Rows; ticks: Ticks; columns: Column[] }): Child {
  const files = ticks.all.map(({ material }) => material);
  if (files.length === 0) return null;
  const ids = files.map(({ id }) => id);
  const mayChange = ticks.all.every((row) => row.may_change);
  const download = async (): Promise<void> => {
    for (const id of ids) await downloads.save(id);
  };
  const remove = async (): Promise<void> => {
    if (await deleteFiles(files)) ticks.clear();
  };
  const rare: Actions = [
    ["Download", download],
    mayChange && ["Correct pixel size", () => correctPixelSize(ids)],
    mayChange && ["Delete", remove],
  ];
  return (
    <div class="ticked-bar glass">
      <p role="status">{count(files.length)} selected</p>
      {rows.page?.may_analyse !== false && <ActionButton label="Analyse" run={() => startAnalysis({ inputs: ids })} />}
      {mayChange && <ActionButton label="Set a value" run={() => askForValue(ids, columns)} />}
      <MenuButton label="More for the selected" actions={rare} />
      <IconButton icon="close" label="Select none" onClick={() => ticks.clear()} />
    </div>
  );
}
