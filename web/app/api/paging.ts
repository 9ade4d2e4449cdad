// Reads the API's paged lists.

import type { Api } from "./api.ts";
import type { Page } from "./types.ts";

export const PAGE_ROWS = 50;
const REQUEST_ROWS_MAX = 1_000;

/** Returns the page at a cursor, or the first page. */
export type PageSource<T> = (cursor?: string) => Promise<Page<T>>;

export function serverPages<T>(api: Api, path: string, limit = PAGE_ROWS): PageSource<T> {
  const first = `${path}${path.includes("?") ? "&" : "?"}limit=${limit}`;
  return async (cursor) => {
    for (;;) {
      const page = await api.get<Page<T>>(cursor === undefined ? first : `${first}&cursor=${encodeURIComponent(cursor)}`);
      // A filtered page can be empty although more entries follow.
      if (page.items.length > 0 || page.next_cursor === undefined) return page;
      cursor = page.next_cursor;
    }
  };
}

export function pageOf<T>(all: readonly T[], cursor = "0"): Page<T> {
  const end = Number(cursor) + PAGE_ROWS;
  return { items: all.slice(Number(cursor), end), ...(end < all.length && { next_cursor: String(end) }) };
}

export async function fetchAll<T>(api: Api, path: string): Promise<T[]> {
  const source = serverPages<T>(api, path, REQUEST_ROWS_MAX);
  const items: T[] = [];
  let cursor: string | undefined;
  do {
    const page = await source(cursor);
    items.push(...page.items);
    cursor = page.next_cursor;
  } while (cursor !== undefined);
  return items;
}
