// The files below a folder as a table, whose columns sort and filter.

import { useState } from "preact/hooks";
import type { SelectionPage, SelectionRow } from "../api/generated.ts";
import { PAGE_ROWS } from "../api/paging.ts";
import { deleteFile } from "../files/folder_actions.ts";
import { folderPath } from "../files/folder_path.ts";
import { correctSelection } from "../files/pixel_size.ts";
import { Preview } from "../files/preview.tsx";
import { deletionInSource, sourceText } from "../files/sources.ts";
import { bytes, capitalise, count, plural } from "../format.ts";
import { parameter, parameters, setParameters } from "../router.ts";
import { startAnalysis } from "../runs/form/analysis_dialog.tsx";
import { api, downloads } from "../services.ts";
import { ActionButton, Pending } from "../ui/actions.tsx";
import { Button, type Child, IconButton } from "../ui/controls.tsx";
import { useLive } from "../ui/hooks.ts";
import { attempt } from "../ui/notices.tsx";
import type { Folder } from "../upload/file_upload.ts";
import { showColumns } from "./columns_dialog.tsx";
import { allOf, COLUMN_PARAMETER, filterIn, type Query, withQuery } from "./selection.ts";
import { downloadTable } from "./table_download.ts";
import { openWithin } from "./walk.ts";

/** The path and the heading say these. */
const IMPLIED = ["name", "space"];
/** These give way to the attributes. */
const LAST = ["kind", "verdict", "barcode", "created"];

interface Props {
  folder: Folder;
  mayDelete: boolean;
  /** The table is loaded again when this changes. */
  version: string;
}

export function SpaceTable({ folder, mayDelete, version }: Props): Child {
  const selection = { ...folder, filter: filterIn(parameters.value) };
  const sorted = { ...selection, sort: parameter("sort"), descending: parameter("descending") };
  const key = JSON.stringify(sorted);
  const [paging, setPaging] = useState({ key, cursors: [] as string[] });
  const cursors = paging.key === key ? paging.cursors : [];
  const path = withQuery("/v1/selection", {
    ...sorted,
    described: "true",
    limit: String(PAGE_ROWS),
    cursor: cursors.at(-1) ?? "",
  });
  const loaded = useLive(async () => ({ path, page: await api.get<SelectionPage>(path) }), [path, version]);
  // The rows of another filter must not stand under this one.
  const page = loaded.last?.path === path ? loaded.last.page : undefined;
  const columns = useColumns(page);
  return (
    <div class="data-table space-table">
      <div class="table-controls">
        <FilterInput name="filter" label="Filter" placeholder="Filter, such as: stain = HE and age between 40 and 60" />
        {page && <SelectionActions selection={selection} page={page} />}
      </div>
      {page && <Folders folder={folder} page={page} />}
      {page?.notes.map((note) => (
        <p key={note} class="muted">
          {capitalise(note)}.
        </p>
      ))}
      <div class="table-scroll">
        <table aria-label="Files">
          <thead>
            <tr>
              {columns.map((column) => (
                <Heading key={column} column={column} />
              ))}
              <th scope="col">Size and actions</th>
            </tr>
          </thead>
          <tbody>
            {page?.items.map((row) => (
              <FileRow key={row.material.id} row={row} columns={columns} selection={sorted} mayDelete={mayDelete} />
            ))}
          </tbody>
        </table>
      </div>
      {page ? (
        <Pager page={page} cursors={cursors} turn={(to) => setPaging({ key, cursors: to })} />
      ) : (
        <Pending of={loaded} />
      )}
    </div>
  );
}

/** They stay while a filter is wrong, so that it can be corrected. */
function useColumns(page: SelectionPage | undefined): string[] {
  const [known] = useState({ columns: [] as string[] });
  if (page) known.columns = page.columns.filter((column) => !IMPLIED.includes(column));
  const filtered = [...parameters.value.keys()].filter((name) => name.startsWith(COLUMN_PARAMETER));
  const all = new Set(["path", ...known.columns, ...filtered.map((name) => name.slice(COLUMN_PARAMETER.length))]);
  return [...all].sort((one, other) => LAST.indexOf(one) - LAST.indexOf(other));
}

/** It takes effect with Enter, because half a condition is an error. */
function FilterInput({ name, label, placeholder }: { name: string; label: string; placeholder: string }): Child {
  const [typed, setTyped] = useState<string>();
  const apply = (text: string): void => {
    setTyped(undefined);
    setParameters({ [name]: text.trim() });
  };
  return (
    <input
      type="search"
      autocomplete="off"
      spellcheck={false}
      aria-label={label}
      placeholder={placeholder}
      value={typed ?? parameter(name)}
      onInput={({ currentTarget: { value } }) => (value === "" ? apply("") : setTyped(value))}
      onChange={({ currentTarget }) => apply(currentTarget.value)}
    />
  );
}

function SelectionActions({ selection, page }: { selection: Folder & { filter: string }; page: SelectionPage }): Child {
  const slides = page.slides === 1 ? "this slide" : `these ${count(page.slides)} slides`;
  const ofSlides = { ...selection, filter: allOf([selection.filter, "file.kind = slide"]) };
  const newest = { ...selection, newest: "true" };
  const analyse = (): void => startAnalysis({ selection: ofSlides, slides: page.slides });
  return (
    <>
      {page.slides > 0 && <Button kind="primary" onClick={analyse}>{`Analyse ${slides}`}</Button>}
      <ActionButton label="Download for Excel" run={() => downloadTable(newest, selection.space, "xlsx")} />
      <ActionButton label="Download table" run={() => downloadTable(newest, selection.space)} />
      {page.descriptions && <ActionButton label="Columns" run={() => showColumns(selection.space)} />}
      {page.slides > 0 && <ActionButton label="Correct pixel size" run={() => correctSelection(ofSlides)} />}
    </>
  );
}

function Folders({ folder, page }: { folder: Folder; page: SelectionPage }): Child {
  const listed = Object.entries(page.folders);
  if (listed.length === 0) return null;
  const parent = folder.prefix.replace(/[^/]*$/, "");
  return (
    <nav class="folders" aria-label="Folders">
      {listed.map(([name, files]) => (
        <a key={name} class="button" href={folderPath(folder.space, parent + name) + location.search}>
          {name} <span class="muted">{count(files ?? 0)}</span>
        </a>
      ))}
      {page.folder_count > listed.length && (
        <p class="muted">and {count(page.folder_count - listed.length)} more: filter by path to find them</p>
      )}
    </nav>
  );
}

function Heading({ column }: { column: string }): Child {
  const isSorted = (parameter("sort") || "path") === column;
  const direction = parameter("descending") ? "descending" : "ascending";
  const sort = (): void =>
    setParameters({ sort: column, descending: isSorted && direction === "ascending" ? "true" : "" });
  return (
    <th scope="col" aria-sort={isSorted ? direction : undefined}>
      <button type="button" onClick={sort}>
        {column}
      </button>
      <FilterInput name={COLUMN_PARAMETER + column} label={`Filter by ${column}`} placeholder="Any" />
    </th>
  );
}

function FileRow({
  row,
  columns,
  selection,
  mayDelete,
}: {
  row: SelectionRow;
  columns: string[];
  selection: Query & Folder;
  mayDelete: boolean;
}): Child {
  const { material } = row;
  const cells = new Map(Object.entries(row.cells));
  const name = (cells.get("path") ?? "")
    .split("/")
    .slice(selection.prefix.split("/").length - 1)
    .join("/");
  const open = (event: MouseEvent): void => {
    if (
      event.ctrlKey ||
      event.metaKey ||
      event.shiftKey ||
      (event.target as Element).closest("button") ||
      String(getSelection())
    )
      return;
    event.preventDefault();
    openWithin(selection, material.id);
  };
  return (
    <tr onClick={open}>
      <td>
        <a class="row-link" href={`/view/${material.id}`}>
          <Preview material={material} />
          {name}
        </a>
      </td>
      {columns.slice(1).map((column) => (
        <td key={column} data-title={column}>
          {column === "created" ? cells.get(column)?.slice(0, 10) : cells.get(column)}
        </td>
      ))}
      <td>
        <div class="actions">
          {material.source && <span class="muted">{sourceText(material)}</span>}
          <span class="muted">{bytes(material.size)}</span>
          <IconButton
            icon="download"
            label={`Download ${name}`}
            onClick={() => attempt(() => downloads.save(material.id))}
          />
          {mayDelete && (
            <ActionButton
              label="Delete"
              subject={name}
              run={() => deleteFile(api, material.id, name, deletionInSource([material]))}
            />
          )}
        </div>
      </td>
    </tr>
  );
}

function Pager({
  page,
  cursors,
  turn,
}: {
  page: SelectionPage;
  cursors: string[];
  turn: (cursors: string[]) => void;
}): Child {
  const next = page.next_cursor;
  if (cursors.length === 0 && !next)
    return (
      <p class="muted" role="status">
        {plural(page.total, "file")}
      </p>
    );
  return (
    <div class="pager">
      <Button aria-disabled={cursors.length === 0} onClick={() => turn(cursors.slice(0, -1))}>
        Previous
      </Button>
      <span role="status">{`${count(page.offset + 1)} to ${count(page.offset + page.items.length)} of ${plural(page.total, "file")}`}</span>
      <Button aria-disabled={!next} onClick={() => next && turn([...cursors, next])}>
        Next
      </Button>
    </div>
  );
}
