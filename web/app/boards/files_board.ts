// Browses the files of a space, one folder at a time. Upload notifications link here.

import type { Page, Space, SpaceFiles } from "../api/types.ts";
import { asProblem } from "../api/problem.ts";
import { h, setText } from "../dom.ts";
import { bytes, plural } from "../format.ts";
import { icon } from "../icons.ts";
import { decodeSegment } from "../router.ts";
import { actionButton, available } from "../tables/action.ts";
import { createChooser } from "../upload/file_selection.ts";
import type { Folder } from "../upload/file_upload.ts";
import type { BoardDeps } from "./deps.ts";
import { FilterBar } from "./filter_bar.ts";
import { deleteFile, notifyOfFiles, uploadToFolder } from "./folder_actions.ts";

/** A row for a space, folder or file. */
interface Entry {
  name: string;
  address: string;
  description: string;
  /** Set only for files. */
  material?: string;
}

/** Parses the part after `/spaces/` in a path such as `/spaces/lab/2026/`. */
export function parseFolderPath(item: string): Folder | undefined {
  const [space = "", ...folders] = item.split("/").map(decodeSegment);
  return space === "" ? undefined : { space, prefix: folders.join("/") };
}

export function folderPath(space: string, prefix = ""): string {
  return `/spaces/${[space, ...prefix.split("/")].map(encodeURIComponent).join("/")}`;
}

export class FilesBoard {
  readonly element: HTMLElement;
  readonly filter = new FilterBar("Find by name", []);
  private readonly path = h("h1");
  private readonly rows = h("div", { class: "cards" });
  private readonly note = h("p", { class: "muted board-note" });
  private readonly actions = h("div", { class: "actions" });
  /** Whether the user is a manager of the space. */
  private manages = false;
  private entries: Entry[] = [];
  private currentItem: string | undefined;

  constructor(private readonly deps: BoardDeps) {
    this.element = h(
      "section",
      { class: "board", "aria-label": "Files" },
      h("header", { class: "board-head" }, this.path, this.actions),
      this.filter.element,
      this.rows,
      this.note,
    );
    this.filter.onChange = () => this.show();
    deps.store.watch(["route"], ({ route }) => {
      if (route.board !== "spaces") this.currentItem = undefined;
      else if (this.currentItem !== (route.item ?? "")) void this.load(route.item ?? "");
    });
    let uploading = 0;
    deps.store.watch(["uploads"], ({ uploads }) => {
      if (uploads.length < uploading) this.reload();
      uploading = uploads.length;
    });
  }

  private reload(): void {
    if (this.currentItem !== undefined) void this.load(this.currentItem);
  }

  /** The server does not tell members whether they may upload, so all of them get these buttons. */
  private showActions(folder: Folder): void {
    const { deps } = this;
    // An address can end with the start of a name.
    const isFolder = folder.prefix === "" || folder.prefix.endsWith("/");
    const chooser = createChooser((files) => void uploadToFolder(deps, folder, files, this.entries.map(({ name }) => name)));
    const actions = available([
      isFolder && ["Upload here", () => chooser.click()],
      folder.prefix !== "" && ["Notify people", () => notifyOfFiles(deps, folder)],
      ["About this space", () => deps.navigate(`/manage/spaces/${encodeURIComponent(folder.space)}`)],
    ]);
    this.actions.replaceChildren(...actions.map((action) => actionButton(action)), chooser);
  }

  private async load(item: string): Promise<void> {
    this.currentItem = item;
    this.entries = [];
    const folder = parseFolderPath(item);
    this.path.replaceChildren(...breadcrumbs(folder?.space, folder?.prefix ?? ""));
    this.rows.replaceChildren();
    this.actions.replaceChildren();
    setText(this.note, "Loading …");
    try {
      const found = folder === undefined ? await this.spaces() : await this.files(folder.space, folder.prefix);
      const space = folder && (await this.deps.api.get<Space>(`/v1/spaces/${encodeURIComponent(folder.space)}`));
      if (this.currentItem !== item) return;
      this.manages = space?.members !== undefined;
      if (folder) this.showActions(folder);
      this.entries = found;
      this.show();
    } catch (thrown) {
      const { title, detail } = asProblem(thrown, this.deps.api.server);
      if (this.currentItem === item) setText(this.note, `${title}: ${detail}`);
    }
  }

  private async spaces(): Promise<Entry[]> {
    const spaces = await fetchAllPages<Page<Space>>((query) => this.deps.api.get(`/v1/spaces?${query}`));
    return spaces.flatMap(({ items }) => items).map((space) => ({
      name: space.name,
      address: folderPath(space.name),
      description: `${plural(space.materials, "file")}, ${bytes(space.bytes)}`,
    }));
  }

  private async files(space: string, prefix: string): Promise<Entry[]> {
    const path = `/v1/spaces/${encodeURIComponent(space)}/files`;
    const folderQuery = `prefix=${encodeURIComponent(prefix)}&delimiter=%2F`;
    const pages = await fetchAllPages<SpaceFiles>((query) => this.deps.api.get(`${path}?${folderQuery}&${query}`));
    const folders = new Set(pages.flatMap(({ prefixes }) => prefixes ?? []));
    const nameOf = (key: string): string => key.slice(prefix.lastIndexOf("/") + 1);
    return [
      ...[...folders].map((key) => ({ name: nameOf(key), address: folderPath(space, key), description: "folder" })),
      ...pages.flatMap(({ items }) => items).map(({ key, material, size }) => ({
        name: nameOf(key),
        address: `/view/${material}`,
        description: bytes(size),
        material,
      })),
    ];
  }

  private show(): void {
    const matching = this.filter.apply(this.entries, () => "", ({ name }) => name);
    this.rows.replaceChildren(...matching.map((entry) => this.row(entry)));
    setText(this.note, matching.length > 0 ? "" : this.entries.length > 0 ? "No matches." : "No files.");
  }

  private row({ name, address, description, material }: Entry): HTMLElement {
    const save = (id: string): void => {
      this.deps.downloads.save(id).catch((thrown: unknown) => {
        this.deps.notices.show(asProblem(thrown, this.deps.api.server).detail, "warn");
      });
    };
    const link = h(
      "a",
      { class: "row-link", href: address },
      h("span", { class: "row-head" }, h("span", { class: "row-name" }, name)),
      h("span", { class: "muted" }, description),
    );
    const button =
      material !== undefined &&
      h(
        "button",
        { type: "button", class: "tool", title: `Download ${name}`, "aria-label": `Download ${name}`, onclick: () => save(material) },
        icon("download"),
      );
    const remove = material !== undefined && actionButton(["Delete", () => deleteFile(this.deps.api, material, name)], () => this.reload(), name);
    if (remove) remove.classList.toggle("admin-only", !this.manages);
    return h("article", { class: "row" }, link, button && h("div", { class: "actions" }, button, remove));
  }
}

async function fetchAllPages<T extends Page<unknown>>(page: (query: string) => Promise<T>): Promise<T[]> {
  const pages: T[] = [];
  let cursor: string | undefined;
  do {
    const next = await page(`limit=1000${cursor === undefined ? "" : `&cursor=${encodeURIComponent(cursor)}`}`);
    pages.push(next);
    cursor = next.next_cursor;
  } while (cursor !== undefined);
  return pages;
}

function breadcrumbs(space: string | undefined, prefix: string): (Node | string)[] {
  const all = h("a", { href: "/spaces" }, "Files");
  if (space === undefined) return [all];
  const folders = prefix.split("/").slice(0, -1);
  const links = folders.map((name, index) =>
    h("a", { href: folderPath(space, `${folders.slice(0, index + 1).join("/")}/`) }, name),
  );
  return [all, h("a", { href: folderPath(space) }, space), ...links].flatMap((link, index) => (index === 0 ? [link] : [" / ", link]));
}
