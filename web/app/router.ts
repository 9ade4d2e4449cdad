// Client-side routing.

import { signal } from "@preact/signals";
import { pagePath, withBase } from "./base_path.ts";

/** Sections of the console other than the slides. */
export const BOARDS = ["spaces", "runs", "batches", "pipelines", "schedules", "manage"] as const;
export type Board = (typeof BOARDS)[number];

export const LISTS = ["slides", "files", "trash"] as const;
export type List = (typeof LISTS)[number];

/** An empty route shows the cases. */
export interface Route {
  material?: string;
  case?: string;
  list?: List;
  /** An information system asks for a case. */
  lookup?: true;
  board?: Board;
  /** The selected item on the board. */
  item?: string;
}

const VIEW = /^\/view\/([a-z0-9-]+)\/?$/;
/** Boards whose item is a path: a space and a folder, or a part and an id. */
const NESTED = /^\/(spaces|manage)(?:\/(.+)?)?$/;
const BOARD = /^\/([a-z]+)(?:\/([a-z0-9-]+))?\/?$/;

/** Returns undefined if the path is not a console route. */
export function parseRoute(path: string): Route | undefined {
  if (path === "/" || path === "/shared") return {};
  if (path === "/open") return { lookup: true };
  const material = VIEW.exec(path)?.[1];
  if (material !== undefined) return { material };
  const [, name, item] = NESTED.exec(path) ?? BOARD.exec(path) ?? [];
  if (name === "cases" && item !== undefined) return { case: item };
  const list = LISTS.find((list) => list === name);
  if (list !== undefined && item === undefined) return { list };
  const board = BOARDS.find((board) => board === name);
  if (board === undefined) return undefined;
  return item === undefined ? { board } : { board, item };
}

/** Takes a segment with a malformed escape literally, as in a typed `100%`. */
export function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

/** The address's query, in which lists keep their filters and order. */
export const parameters = signal(new URLSearchParams());

export function parameter(name: string): string {
  return parameters.value.get(name) ?? "";
}

/** An empty value removes its parameter. */
export function setParameters(changes: Record<string, string>): void {
  const address = new URL(location.href);
  parameters.value = new URLSearchParams(Object.entries({ ...Object.fromEntries(parameters.peek()), ...changes }).filter(([, value]) => value !== ""));
  address.search = String(parameters.peek());
  history.replaceState(history.state, "", address);
}

/** Handles internal links and history navigation without reloading the page. */
export function startRouter(show: (route: Route) => void): { navigate: (path: string, replace?: boolean) => void } {
  let shown: string;
  const showCurrent = (): void => {
    parameters.value = new URLSearchParams(location.search);
    show(parseRoute((shown = pagePath())) ?? {});
  };
  const navigate = (path: string, replace = false): void => {
    if (path === pagePath() + location.search) return;
    if (path.startsWith(`${pagePath()}#`)) return location.assign(location.pathname + path.slice(pagePath().length));
    history[replace ? "replaceState" : "pushState"](null, "", withBase(path));
    showCurrent();
  };
  document.addEventListener("click", (event) => {
    const plain = event.button === 0 && !event.metaKey && !event.ctrlKey && !event.shiftKey && !event.altKey;
    const link = (event.target as Element).closest<HTMLAnchorElement>("a[href^='/']");
    if (!plain || !link || link.target || event.defaultPrevented) return;
    if (parseRoute(pagePath(link)) === undefined) return;
    event.preventDefault();
    navigate(pagePath(link) + link.search + link.hash);
  });
  // A jump within the open slide changes only the fragment.
  window.addEventListener("popstate", () => (pagePath() === shown && VIEW.test(shown) ? undefined : showCurrent()));
  showCurrent();
  return { navigate };
}
