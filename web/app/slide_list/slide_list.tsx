// The one list of slides: a folder of a space, or the inputs of a batch. The address holds how it is shown.

import { useComputed } from "@preact/signals";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { isFinal } from "../api/analysis_types.ts";
import type { Folder } from "../api/upload/file_upload.ts";
import { capitalise, plural } from "../format.ts";
import { parameter, parameters, setParameters } from "../router.ts";
import { IntendedUse } from "../runs/run_parts.tsx";
import { store } from "../services.ts";
import { allOf, conditionOf, filterIn, listIn } from "../studies/selection.ts";
import type { Actions } from "../ui/actions.tsx";
import { Button, type Child, classes, IconButton, Tabs } from "../ui/controls.tsx";
import { SearchBox } from "../ui/fields.tsx";
import { follow } from "../ui/hooks.ts";
import { onDemand } from "../ui/on_demand.tsx";
import { hiddenSearch, namesHidden, restoreSearch } from "../ui/privacy.ts";
import { AnalyseButton, listActions, MenuButton, TickedBar } from "./actions.tsx";
import { ActiveFilters } from "./active_filters.tsx";
import { shownColumns } from "./column_choice.tsx";
import { allColumns, type Column } from "./columns.ts";
import { showFilter } from "./filter_dialog.tsx";
import { FolderTree } from "./folder_tree.tsx";
import { Gallery } from "./gallery.tsx";
import { useCalmStart, useRows } from "./live_rows.ts";
import type { Rows } from "./rows.ts";
import { Table } from "./table.tsx";
import { Ticks } from "./ticks.tsx";

const Plot = onDemand(async () => (await import("./plot.tsx")).Plot);
const Regions = onDemand(async () => (await import("./regions.tsx")).Regions);

const VIEWS_OF_SLIDES = { gallery: "Gallery", table: "Table", plot: "Plot" };
const VIEWS = { ...VIEWS_OF_SLIDES, regions: "Regions" };
type View = keyof typeof VIEWS;

interface Props {
  place: Folder | { batch: string };
  title: Child;
  /** The list is loaded again when this changes. */
  version: string;
  /** What can be done with the place: beside the title, and in the menu. */
  placeActions?: (rows: Rows) => { button: Child; rare: Actions };
  /** Stands below the title. */
  children?: Child;
}

/** While names are hidden there are only pictures, because any cell can have a name. */
function viewInAddress(): View {
  const view = parameter("view");
  if (namesHidden.value || !Object.hasOwn(VIEWS, view)) return "gallery";
  return view as View;
}

export function SlideList({ place, title, version: placeVersion, placeActions, children }: Props): Child {
  const isAnalysing = useComputed(() => store.state.runs?.some((run) => !isFinal(run.state)) ?? false).value;
  const version = useCalmStart(`${placeVersion} ${isAnalysing}`);
  useLayoutEffect(restoreSearch, [namesHidden.value, location.pathname]);
  const filter = allOf([filterIn(parameters.value), conditionOf(hiddenSearch())]);
  const rows = useRows({ ...place, filter, sort: parameter("sort"), descending: parameter("descending") }, version);
  // Only what the list shows is ever changed.
  const ticks = useMemo(() => new Ticks(rows), [rows]);
  const { columns, source } = useColumns(rows);
  const [showsTree, setShowsTree] = useState(false);
  const view = viewInAddress();
  const views = source.resultColumns.size > 0 || view === "regions" ? VIEWS : VIEWS_OF_SLIDES;
  const ofPlace = placeActions?.(source);
  const filterBy = (column: Column | undefined): unknown => showFilter({ ...place }, columns, column);
  const folder = "space" in place && !namesHidden.value ? place : undefined;
  const sortedBy = namesHidden.value ? undefined : columns.find(({ name }) => name === parameter("sort"));
  return (
    <div class={classes({ "slide-list": true, "shows-tree": showsTree })}>
      <header class="list-head">
        <h1>{namesHidden.value ? "Slides" : title}</h1>
        {!namesHidden.value && (
          <>
            {ofPlace?.button}
            <AnalyseButton rows={rows} />
            <MenuButton label="More" actions={[...listActions(rows, columns), ...(ofPlace?.rare ?? [])]} />
          </>
        )}
      </header>
      {folder && <FolderTree current={folder} listed={rows.page} filter={filter} version={version} />}
      <div class="list-body">
        {!namesHidden.value && (
          <div class="list-tools">
            {folder && (
              <IconButton
                icon="folder"
                label="Folders"
                aria-pressed={showsTree}
                onClick={() => setShowsTree(!showsTree)}
              />
            )}
            <SearchBox
              aria-label="Search"
              placeholder="Search, or compare: age > 50"
              value={parameter("q")}
              find={(q) => setParameters({ q })}
            />
            {columns.length > 0 && (
              <Button onClick={() => filterBy(columns.find(({ kind }) => kind === "attribute") ?? columns[0])}>
                Filter
              </Button>
            )}
            <Tabs<View> label="View" options={views} value={view} choose={(key) => setParameters({ view: key })} />
          </div>
        )}
        <div class="list-status">
          <Count rows={rows} />
          {!namesHidden.value && <ActiveFilters columns={columns} />}
          {!namesHidden.value && children}
        </div>
        <Messages rows={rows} />
        {view === "gallery" && <Gallery rows={rows} ticks={ticks} sortedBy={sortedBy} />}
        {view === "table" && <Table rows={rows} ticks={ticks} columns={shownColumns(columns)} filterBy={filterBy} />}
        {view === "plot" && <Plot rows={rows} columns={columns} version={version} />}
        {view === "regions" && <Regions selection={rows.query} version={version} />}
        {view !== "gallery" && source.resultColumns.size > 0 && <IntendedUse />}
        {!namesHidden.value && <TickedBar rows={rows} ticks={ticks} columns={columns} />}
      </div>
    </div>
  );
}

/** Columns and buttons stay while another filter loads or is wrong, so that it can be corrected. */
function useColumns(rows: Rows): { columns: Column[]; source: Rows } {
  const [known] = useState({ source: rows });
  if (rows.page) known.source = rows;
  const { source } = known;
  // A new column keeps its place when it gets its first value.
  const added = listIn(parameter("new"));
  const names = [...(source.page?.columns ?? []).filter((name) => !added.includes(name)), ...added];
  return { columns: allColumns(names, source.resultColumns), source };
}

function Count({ rows: { page, error } }: { rows: Rows }): Child {
  if (!page) return !error && <p role="status">Loading …</p>;
  const others = page.total - page.slides;
  const text = plural(page.slides, "slide") + (others > 0 ? `, ${plural(others, "other file")}` : "");
  return <p role="status">{text}</p>;
}

function Messages({ rows }: { rows: Rows }): Child {
  follow(rows);
  if (rows.error) {
    return (
      <p class="list-message" role="alert">
        {namesHidden.value ? "The list cannot be loaded." : rows.error}{" "}
        <Button onClick={() => rows.refresh()}>Try again</Button>
      </p>
    );
  }
  const notes = namesHidden.value ? [] : (rows.page?.notes ?? []);
  return (
    <>
      {notes.length > 0 && <p class="muted">{`${notes.map(capitalise).join(". ")}.`}</p>}
      {rows.page?.total === 0 && <p class="list-message">{rows.query["filter"] ? "No matches." : "No files yet."}</p>}
    </>
  );
}
