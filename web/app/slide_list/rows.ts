// The rows of a selection, loaded in blocks around those that are on the screen.

import { signal } from "@preact/signals";
import type { Api } from "../api/api.ts";
import type { SelectionPage, SelectionRow } from "../api/generated.ts";
import { problemText } from "../api/problem.ts";
import { raise } from "../signals.ts";
import { type Query, withQuery } from "../studies/selection.ts";

const BLOCK_ROWS = 100;
/** Blocks that stay on each side of those in view. */
const BLOCKS_KEPT = 3;

export class Rows {
  /** The latest response. Its items belong to any block. */
  page: SelectionPage | undefined;
  error: string | undefined;
  /** A response names only the results of its own rows, so these add up. */
  readonly resultColumns = new Set<string>();
  readonly query: Query;
  readonly revision = signal(0);
  readonly #api: Pick<Api, "get">;
  readonly #blocks = new Map<number, SelectionRow[]>();
  readonly #fresh = new Set<number>();
  #wanted = [0];
  /** Rises when what is on its way from the server has become too old. */
  #epoch = 0;
  #loading: Promise<void> | undefined;

  constructor(api: Pick<Api, "get">, query: Query) {
    this.#api = api;
    this.query = query;
  }

  get total(): number {
    return this.page?.total ?? 0;
  }

  at(index: number): SelectionRow | undefined {
    return this.#blocks.get(Math.floor(index / BLOCK_ROWS))?.[index % BLOCK_ROWS];
  }

  /** In the list's order. */
  loaded(): SelectionRow[] {
    const blocks = [...this.#blocks].sort(([one], [other]) => one - other);
    return blocks.flatMap(([, rows]) => rows);
  }

  /** Says which rows are on the screen. `end` is not among them. */
  want(start: number, end: number): void {
    const first = Math.floor(start / BLOCK_ROWS);
    const last = Math.floor(Math.max(start, end - 1) / BLOCK_ROWS);
    const wanted = Array.from({ length: last - first + 1 }, (_, at) => first + at);
    if (String(wanted) === String(this.#wanted)) return;
    this.#wanted = wanted;
    for (const block of this.#blocks.keys()) {
      if (block >= first - BLOCKS_KEPT && block <= last + BLOCKS_KEPT) continue;
      this.#blocks.delete(block);
      this.#fresh.delete(block);
    }
    void this.#load();
  }

  /** The old rows stay until the new ones are there. */
  refresh(): Promise<void> {
    this.#epoch += 1;
    this.#fresh.clear();
    return this.#load();
  }

  /** Shows a value that the server has stored. The row keeps its place, although it may now sort elsewhere. */
  setCell(id: string, column: string, value: string): void {
    this.#epoch += 1;
    for (const row of this.loaded()) {
      if (row.material.id === id) row.cells = { ...row.cells, [column]: value };
    }
    raise(this.revision);
  }

  /** One request at a time, so that dragging the scroll bar does not ask for all that it passes. */
  #load(): Promise<void> {
    if (this.#missing() !== undefined) this.#loading ??= this.#loadMissing();
    return this.#loading ?? Promise.resolve();
  }

  #missing(): number | undefined {
    return this.#wanted.find((block) => !this.#fresh.has(block));
  }

  async #loadMissing(): Promise<void> {
    try {
      for (let block = this.#missing(); block !== undefined; block = this.#missing()) await this.#loadBlock(block);
    } catch (thrown) {
      this.error = problemText(thrown);
      raise(this.revision);
    }
    this.#loading = undefined;
  }

  async #loadBlock(block: number): Promise<void> {
    const epoch = this.#epoch;
    const range = { offset: String(block * BLOCK_ROWS), limit: String(BLOCK_ROWS) };
    const path = withQuery("/v1/selection", { ...this.query, ...range, described: "true" });
    const page = await this.#api.get<SelectionPage>(path);
    if (epoch !== this.#epoch && this.page) return;
    // Files have come or gone, so the other blocks have shifted.
    if (page.total !== this.total) this.#fresh.clear();
    if (epoch === this.#epoch) this.#fresh.add(block);
    this.#blocks.set(block, page.items);
    this.page = page;
    this.error = undefined;
    for (const column of page.result_columns ?? []) this.resultColumns.add(column);
    raise(this.revision);
  }
}
