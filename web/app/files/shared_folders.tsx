// Lists the spaces, and shows a folder of one. Upload notifications link here.

import { useComputed } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { itemPath } from "../administration/layout.tsx";
import { SourceLine, useSource } from "../administration/space_source.tsx";
import { fetchAll } from "../api/paging.ts";
import type { Space } from "../api/types.ts";
import { bytes, plural } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, navigate, store } from "../services.ts";
import { isSheet, offerToAttach } from "../studies/attach_dialog.tsx";
import { SpaceTable } from "../studies/space_table.tsx";
import { offerToUndoSheet } from "../studies/undo_sheet.tsx";
import { ActionButtons, type Actions, Pending } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { filterItems } from "../ui/filters.tsx";
import { useLive, useLoad } from "../ui/hooks.ts";
import { attempt } from "../ui/notices.tsx";
import { chooseFiles, dropHandler } from "../upload/file_selection.tsx";
import type { Folder } from "../upload/file_upload.ts";
import { UploadProgress } from "../upload/uploads_panel.tsx";
import { notifyOfFiles, uploadToFolder } from "./folder_actions.ts";
import { folderPath, parseFolderPath } from "./folder_path.ts";

export function SharedFolders(): Child {
  const { item = "" } = store.state.route;
  const folder = parseFolderPath(item);
  const uploading = useComputed(() => store.state.uploads.length).value;
  return <section class="board" aria-label="Spaces">{folder ? <FolderPage key={item} folder={folder} uploading={uploading} /> : <SpaceList uploading={uploading} />}</section>;
}

function SpaceList({ uploading }: { uploading: number }): Child {
  const loaded = useLive(() => fetchAll<Space>(api, "/v1/spaces"), [uploading]);
  const [matching, filter] = filterItems(loaded.last ?? [], "Find by name", ({ name }) => [name]);
  const row = (space: Space): Child => (
    <article key={space.name} class="row">
      <a class="row-link" href={folderPath(space.name)}><span class="row-name">{space.name}</span><span class="muted">{plural(space.materials, "file")}, {bytes(space.bytes)}</span></a>
    </article>
  );
  const none = <>No folder is shared with you. Your uploads are under <a href="/slides">All slides</a> and <a href="/files">Other files</a>.</>;
  return (
    <>
      <header class="board-head"><h1><a href="/spaces">Spaces</a></h1></header>
      <UploadProgress />
      {filter}
      <div class="cards">{matching.map(row)}</div>
      {loaded.last ? matching.length === 0 && <p class="muted">{loaded.last.length > 0 ? "No matches." : none}</p> : <Pending of={loaded} />}
    </>
  );
}

function FolderPage({ folder, uploading }: { folder: Folder; uploading: number }): Child {
  const space = useLoad(() => api.get<Space>(`/v1/spaces/${encodeURIComponent(folder.space)}`), []).value;
  const source = useSource(folder.space);
  const parts = [folder.space, ...folder.prefix.split("/").slice(0, -1)];
  const crumbs = parts.map((name, at) => <> / <a href={folderPath(parts[0] ?? "", [...parts.slice(1, at + 1), ""].join("/"))}>{name}</a></>);
  const takesFiles = /(^|\/)$/.test(folder.prefix);
  const upload = (files: File[]): void => attempt(() => uploadToFolder(folder, files));
  const attach = ([sheet]: File[]): unknown => sheet && offerToAttach(sheet, folder, () => upload([sheet]));
  useLayoutEffect(() => {
    if (takesFiles) dropHandler.value = (files) => (files.length === 1 && files.every(isSheet) ? attach(files) : upload(files));
    return () => void (dropHandler.value = undefined);
  });
  // The server does not tell members whether they may upload, so all of them get these buttons.
  const actions: Actions = [
    takesFiles && ["Upload here", () => chooseFiles(upload)],
    takesFiles && ["Choose a folder", () => chooseFiles(upload, true)],
    takesFiles && ["Attach a sheet", () => chooseFiles(attach)],
    folder.prefix === "" && ["Undo the last sheet", () => offerToUndoSheet(folder.space)],
    folder.prefix !== "" && ["Notify people", () => notifyOfFiles(folder)],
    ["About this space", () => navigate(itemPath("spaces", folder.space))],
  ];
  return (
    <>
      <header class="board-head"><h1><a href="/spaces">Spaces</a>{crumbs}</h1><ActionButtons of={actions} /></header>
      <UploadProgress />
      {source && <SourceLine source={source} />}
      <SpaceTable folder={folder} version={JSON.stringify([uploading, source?.totals, source?.readers, source?.last_changes?.ended_at])} mayDelete={isAdministrator() || space?.members !== undefined} />
    </>
  );
}
