// Browses the files of a space, one folder at a time. Upload notifications link here.

import { useComputed } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { itemPath } from "../administration/layout.tsx";
import { fetchAll } from "../api/paging.ts";
import type { Space, SpaceFiles } from "../api/types.ts";
import { bytes, plural } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, downloads, navigate, store } from "../services.ts";
import { ActionButton, ActionButtons, type Actions, Pending } from "../ui/actions.tsx";
import { type Child, IconButton } from "../ui/controls.tsx";
import { filterItems } from "../ui/filters.tsx";
import { useLive, useLoad } from "../ui/hooks.ts";
import { attempt } from "../ui/notices.tsx";
import { chooseFiles, dropHandler } from "../upload/file_selection.tsx";
import type { Folder } from "../upload/file_upload.ts";
import { UploadProgress } from "../upload/uploads_panel.tsx";
import { deleteFile, notifyOfFiles, uploadToFolder } from "./folder_actions.ts";
import { folderPath, parseFolderPath } from "./folder_path.ts";

/** A row for a space, folder or file. */
interface Entry {
  name: string;
  address: string;
  description: string;
  /** Set only for files. */
  material?: string;
}

export function SharedFolders(): Child {
  const { item = "" } = store.state.route;
  return <FolderPage key={item} folder={parseFolderPath(item)} />;
}

function FolderPage({ folder }: { folder: Folder | undefined }): Child {
  const uploading = useComputed(() => store.state.uploads.length).value;
  const loaded = useLive(() => (folder ? listFolder(folder) : listSpaces()), [uploading]);
  const space = useLoad(() => folder && api.get<Space>(`/v1/spaces/${encodeURIComponent(folder.space)}`), []).value;
  const entries = loaded.last ?? [];
  const [matching, filter] = filterItems(entries, "Find by name", ({ name }) => [name]);
  const parts = folder ? [folder.space, ...folder.prefix.split("/").slice(0, -1)] : [];
  const crumbs = parts.map((name, at) => <> / <a href={folderPath(parts[0] ?? "", [...parts.slice(1, at + 1), ""].join("/"))}>{name}</a></>);
  const upload = folder && loaded.last && /(^|\/)$/.test(folder.prefix) ? (files: File[]) => uploadToFolder(folder, files, entries.map(({ name }) => name)) : undefined;
  useLayoutEffect(() => {
    dropHandler.value = upload;
    return () => void (dropHandler.value = undefined);
  });
  // The server does not tell members whether they may upload, so all of them get these buttons.
  const actions: Actions = folder && loaded.last ? [
    upload !== undefined && ["Upload here", () => chooseFiles(upload)],
    upload !== undefined && ["Choose a folder", () => chooseFiles(upload, true)],
    folder.prefix !== "" && ["Notify people", () => notifyOfFiles(folder)],
    ["About this space", () => navigate(itemPath("spaces", folder.space))],
  ] : [];
  const row = ({ name, address, description, material }: Entry): Child => (
    <article key={address} class="row">
      <a class="row-link" href={address}><span class="row-name">{name}</span><span class="muted">{description}</span></a>
      {material && (
        <div class="actions">
          <IconButton icon="download" label={`Download ${name}`} onClick={() => attempt(() => downloads.save(material))} />
          {(isAdministrator() || space?.members) && <ActionButton label="Delete" subject={name} run={() => deleteFile(api, material, name)} />}
        </div>
      )}
    </article>
  );
  const none = folder ? "No files." : <>No folder is shared with you. Your uploads are under <a href="/slides">All slides</a> and <a href="/files">Other files</a>.</>;
  return (
    <section class="board" aria-label="Spaces">
      <header class="board-head"><h1><a href="/spaces">Spaces</a>{crumbs}</h1><ActionButtons of={actions} /></header>
      <UploadProgress />
      {filter}
      <div class="cards">{matching.map(row)}</div>
      {loaded.last ? matching.length === 0 && <p class="muted">{entries.length > 0 ? "No matches." : none}</p> : <Pending of={loaded} />}
    </section>
  );
}

async function listSpaces(): Promise<Entry[]> {
  const spaces = await fetchAll<Space>(api, "/v1/spaces");
  return spaces.map((space) => ({ name: space.name, address: folderPath(space.name), description: `${plural(space.materials, "file")}, ${bytes(space.bytes)}` }));
}

async function listFolder({ space, prefix }: Folder): Promise<Entry[]> {
  const pages: SpaceFiles[] = [];
  do {
    const cursor = pages.at(-1)?.next_cursor;
    pages.push(await api.get(`/v1/spaces/${encodeURIComponent(space)}/files?${new URLSearchParams({ prefix, delimiter: "/", limit: "1000", ...(cursor && { cursor }) })}`));
  } while (pages.at(-1)?.next_cursor !== undefined);
  const nameOf = (key: string): string => key.slice(prefix.lastIndexOf("/") + 1);
  return [
    ...[...new Set(pages.flatMap(({ prefixes }) => prefixes ?? []))].map((key) => ({ name: nameOf(key), address: folderPath(space, key), description: "folder" })),
    ...pages.flatMap(({ items }) => items).map(({ key, material, size }) => ({ name: nameOf(key), address: `/view/${material}`, description: bytes(size), material })),
  ];
}
