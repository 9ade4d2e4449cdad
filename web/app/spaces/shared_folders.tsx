// Lists the spaces, and shows a folder of one. Upload notifications link here.

import { useComputed } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { itemPath } from "../administration/layout.tsx";
import { SourceLine, useSource } from "../administration/space_source.tsx";
import { fetchAll } from "../api/paging.ts";
import type { Space } from "../api/types.ts";
import { bytes } from "../format.ts";
import { api, navigate, store } from "../services.ts";
import { mayChangeAny } from "../slide_list/actions.tsx";
import type { Rows } from "../slide_list/rows.ts";
import { SlideList } from "../slide_list/slide_list.tsx";
import { trashPath } from "../trash/rule.tsx";
import { type Actions, Pending } from "../ui/actions.tsx";
import { Button, type Child } from "../ui/controls.tsx";
import { filterItems } from "../ui/filters.tsx";
import { useLive } from "../ui/hooks.ts";
import { attempt } from "../ui/notices.tsx";
import { chooseFiles, dropHandler } from "../upload/file_selection.tsx";
import type { Folder } from "../api/upload/file_upload.ts";
import { UploadProgress } from "../upload/uploads_panel.tsx";
import { notifyOfFiles, uploadToFolder } from "./folder_actions.ts";
import { folderPath, parseFolderPath } from "../files/folder_path.ts";

export function SharedFolders(): Child {
  const { item = "" } = store.state.route;
  const folder = parseFolderPath(item);
  const uploading = useComputed(() => store.state.uploads.length).value;
  return <section class="board" aria-label="Spaces">{folder ? <FolderPage key={folder.space} folder={folder} uploading={uploading} /> : <SpaceList uploading={uploading} />}</section>;
}

function SpaceList({ uploading }: { uploading: number }): Child {
  const loaded = useLive(() => fetchAll<Space>(api, "/v1/spaces"), [uploading]);
  const [matching, filter] = filterItems(loaded.last ?? [], "Find by name", ({ name }) => [name]);
  const row = (space: Space): Child => (
    <article key={space.name} class="row">
      <a class="row-link" href={folderPath(space.name)}><span class="row-name">{space.name}</span>{!space.hide && <span class="muted">{bytes(space.bytes)}</span>}</a>
    </article>
  );
  const none = <>No folder is shared with you. Your uploads are under <a href="/slides">All slides</a> and <a href="/files">Other files</a>.</>;
  return (
    <>
      <header class="board-head"><h1><a href="/spaces">Spaces</a></h1><a class="button" href="/trash">Trash</a></header>
      <UploadProgress />
      {filter}
      <div class="cards">{matching.map(row)}</div>
      {loaded.last ? matching.length === 0 && <p class="muted">{loaded.last.length > 0 ? "No matches." : none}</p> : <Pending of={loaded} />}
    </>
  );
}

function isSheet({ name }: File): boolean {
  return /\.(csv|tsv|xlsx|xlsm)$/i.test(name);
}

function FolderPage({ folder, uploading }: { folder: Folder; uploading: number }): Child {
  const source = useSource(folder.space);
  const parts = [folder.space, ...folder.prefix.split("/").slice(0, -1)];
  const crumbs = parts.map((name, at) => <> / <a href={folderPath(parts[0] ?? "", [...parts.slice(1, at + 1), ""].join("/"))}>{name}</a></>);
  const takesFiles = /(^|\/)$/.test(folder.prefix);
  const upload = (files: File[]): void => attempt(() => uploadToFolder(folder, files));
  const attach = ([sheet]: File[]): unknown => sheet && attempt(async () => (await import("../studies/attach_dialog.tsx")).offerToAttach(sheet, folder, () => upload([sheet])));
  useLayoutEffect(() => {
    if (takesFiles) dropHandler.value = (files) => (files.length === 1 && files.every(isSheet) ? attach(files) : upload(files));
    return () => void (dropHandler.value = undefined);
  });
  const placeActions = (rows: Rows): { button: Child; rare: Actions } => {
    // Somebody who may only upload cannot load the list.
    const mayUpload = takesFiles && (rows.page ? rows.page.may_upload === true : rows.error !== undefined);
    const mayChange = takesFiles && mayChangeAny(rows);
    const rare: Actions = [
      mayChange && ["Attach a sheet", () => chooseFiles(attach)],
      mayChange && ["Undo the last sheet", async () => (await import("../studies/undo_sheet.tsx")).offerToUndoSheet(folder.space)],
      mayUpload && ["Upload files", () => chooseFiles(upload)],
      mayUpload && ["Upload a folder", () => chooseFiles(upload, true)],
      mayUpload && folder.prefix !== "" && ["Notify people", () => notifyOfFiles(folder)],
      ["Trash", () => navigate(trashPath(folder.space))],
      ["About this space", () => navigate(itemPath("spaces", folder.space))],
    ];
    return { button: mayUpload && <Button kind="wide-only" onClick={() => chooseFiles(upload)}>Upload here</Button>, rare };
  };
  const version = JSON.stringify([uploading, source?.totals, source?.readers, source?.last_changes?.ended_at]);
  return (
    <SlideList place={folder} title={<><a href="/spaces">Spaces</a>{crumbs}</>} version={version} placeActions={placeActions}>
      {source && <SourceLine source={source} />}
      <UploadProgress />
    </SlideList>
  );
}
