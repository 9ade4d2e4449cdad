// Browses the files of a space, one folder at a time. Upload notifications link here.

import type { Page } from "../api/types.ts";
import { asProblem } from "../api/problem.ts";
import { h, setText } from "../dom.ts";
import { bytes, plural } from "../format.ts";
import { icon } from "../icons.ts";
import type { BoardParts } from "./boards.ts";
import { FilterBar } from "./filter_bar.ts";

interface Space {
  name: string;
  materials: number;
  bytes: number;
}

interface SpaceFile {
  key: string;
  material: string;
  size: number;
}

interface SpaceFiles extends Page<SpaceFile> {
  /** Folders. */
  prefixes?: string[];
}

/** A row for a space, folder or file. */
interface Entry {
  name: string;
  address: string;
  about: string;
  /** Set only for files. */
  material?: string;
}

/** Parses the part after `/spaces/` in a path such as `/spaces/lab/2026/`. */
export function folderInAddress(item: string): { space: string; prefix: string } | undefined {
  const [space = "", ...folders] = item.split("/").map((part) => decodeURIComponent(part));
  return space === "" ? undefined : { space, prefix: folders.join("/") };
}

export function addressOf(space: string, prefix = ""): string {
  return `/spaces/${[space, ...prefix.split("/")].map(encodeURIComponent).join("/")}`;
}

export class FilesBoard {
  readonly element: HTMLElement;
  readonly filter = new FilterBar("Find by name", []);
  private readonly path = h("h1");
  private readonly rows = h("div", { class: "cards" });
  private readonly note = h("p", { class: "muted board-note" });
  private entries: Entry[] = [];
  private shown: string | undefined;

  constructor(private readonly parts: BoardParts) {
    this.element = h(
      "section",
      { class: "board", "aria-label": "Files" },
      h("header", { class: "board-head" }, this.path),
      this.filter.element,
      this.rows,
      this.note,
    );
    this.filter.onChange = () => this.show();
    parts.store.watch(["place"], ({ place }) => {
      if (place.board !== "spaces") this.shown = undefined;
      else if (this.shown !== (place.item ?? "")) void this.look(place.item ?? "");
    });
  }

  private async look(item: string): Promise<void> {
    this.shown = item;
    this.entries = [];
    const folder = folderInAddress(item);
    this.path.replaceChildren(...trail(folder?.space, folder?.prefix ?? ""));
    this.rows.replaceChildren();
    setText(this.note, "Loading …");
    try {
      const found = folder === undefined ? await this.spaces() : await this.files(folder.space, folder.prefix);
      if (this.shown !== item) return;
      this.entries = found;
      this.show();
    } catch (thrown) {
      const { title, detail } = asProblem(thrown, this.parts.api.server);
      if (this.shown === item) setText(this.note, `${title}: ${detail}`);
    }
  }

  private async spaces(): Promise<Entry[]> {
    const spaces = await every<Page<Space>>((query) => this.parts.api.get(`/v1/spaces?${query}`));
    return spaces.flatMap(({ items }) => items).map((space) => ({
      name: space.name,
      address: addressOf(space.name),
      about: `${plural(space.materials, "file")}, ${bytes(space.bytes)}`,
    }));
  }

  private async files(space: string, prefix: string): Promise<Entry[]> {
    const path = `/v1/spaces/${encodeURIComponent(space)}/files`;
    const wanted = `prefix=${encodeURIComponent(prefix)}&delimiter=%2F`;
    const pages = await every<SpaceFiles>((query) => this.parts.api.get(`${path}?${wanted}&${query}`));
    const folders = new Set(pages.flatMap(({ prefixes }) => prefixes ?? []));
    const nameOf = (key: string): string => key.slice(prefix.lastIndexOf("/") + 1);
    return [
      ...[...folders].map((key) => ({ name: nameOf(key), address: addressOf(space, key), about: "folder" })),
      ...pages.flatMap(({ items }) => items).map(({ key, material, size }) => ({
        name: nameOf(key),
        address: `/view/${material}`,
        about: bytes(size),
        material,
      })),
    ];
  }

  private show(): void {
    const picked = this.filter.pick(this.entries, () => "", ({ name }) => name);
    this.rows.replaceChildren(...picked.map((entry) => this.row(entry)));
    setText(this.note, picked.length > 0 ? "" : this.entries.length > 0 ? "No matches." : "No files.");
  }

  private row({ name, address, about, material }: Entry): HTMLElement {
    const save = (id: string): void => {
      this.parts.downloads.save(id).catch((thrown: unknown) => {
        this.parts.notices.tell(asProblem(thrown, this.parts.api.server).detail, "warn");
      });
    };
    const link = h(
      "a",
      { class: "row-link", href: address },
      h("span", { class: "row-head" }, h("span", { class: "row-name" }, name)),
      h("span", { class: "muted" }, about),
    );
    const button =
      material !== undefined &&
      h(
        "button",
        { type: "button", class: "tool", title: `Download ${name}`, "aria-label": `Download ${name}`, onclick: () => save(material) },
        icon("download"),
      );
    return h("article", { class: "row" }, link, button && h("div", { class: "acts" }, button));
  }
}

async function every<T extends Page<unknown>>(page: (query: string) => Promise<T>): Promise<T[]> {
  const pages: T[] = [];
  let cursor: string | undefined;
  do {
    const next = await page(`limit=1000${cursor === undefined ? "" : `&cursor=${encodeURIComponent(cursor)}`}`);
    pages.push(next);
    cursor = next.next_cursor;
  } while (cursor !== undefined);
  return pages;
}

function trail(space: string | undefined, prefix: string): (Node | string)[] {
  const all = h("a", { href: "/spaces" }, "Files");
  if (space === undefined) return [all];
  const folders = prefix.split("/").slice(0, -1);
  const links = folders.map((name, index) =>
    h("a", { href: addressOf(space, `${folders.slice(0, index + 1).join("/")}/`) }, name),
  );
  return [all, h("a", { href: addressOf(space) }, space), ...links].flatMap((link, index) => (index === 0 ? [link] : [" / ", link]));
}
