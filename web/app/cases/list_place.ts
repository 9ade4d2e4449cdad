// Brings the worklist back to its page and scroll position, after a case or a reload.

import { useLayoutEffect, useRef } from "preact/hooks";
import { isRestarting, PLACE_KEYS } from "../api/session.ts";
import type { LiveSearch, SearchPlace } from "../live/live_search.ts";

const KEY = `${PLACE_KEYS}worklist-page`;

/** Call it before the search starts. */
export function useListPlace(search: LiveSearch<"cases">): void {
  const left = useRef<(SearchPlace & { top: number }) | undefined>(undefined);
  useLayoutEffect(() => {
    left.current = JSON.parse(sessionStorage.getItem(KEY) ?? "null") ?? undefined;
    search.stopped = left.current;
  }, [search]);
  useLayoutEffect(() => {
    const list = document.querySelector(".library");
    if (!list || !search.page || search.outdated) return undefined;
    if (left.current?.key === search.place.key) list.scrollTop = left.current.top;
    left.current = undefined;
    const remember = (): void => {
      if (!isRestarting()) sessionStorage.setItem(KEY, JSON.stringify({ ...search.place, top: list.scrollTop }));
    };
    remember();
    list.addEventListener("scroll", remember);
    return () => list.removeEventListener("scroll", remember);
  });
}
