// What the parts of the Manage section share.

import type { Child } from "../ui/controls.tsx";

/** For the state of servers. */
export const WATCH_EVERY_MS = 2_000;

export function itemPath(part: string, id: string): string {
  return `/manage/${part}/${encodeURIComponent(id)}`;
}

export function itemLink(part: string, id: string, name: string): Child {
  return <a href={itemPath(part, id)}>{name}</a>;
}
