// The URL fragment holds the position, overlays, selected annotation and comparison. Each feature changes only its own keys.

import { whenChanged } from "../../signals.ts";
import { formatPosition, type Position } from "./position_encoding.ts";
import type { SlideViewer } from "./slide_viewer.ts";

const POSITION_KEYS = ["x", "y", "zoom", "rotation"];

/** Calls `listener` when a slide opens or closes, and when the user changes the fragment. */
export function onAddress(viewer: SlideViewer, listener: () => void): void {
  whenChanged(viewer.slideRevision, listener);
  window.addEventListener("hashchange", listener);
}

/** Replaces the values of these keys, unless the address has already moved on to another page. */
export function writeAddress(viewer: SlideViewer, changes: Record<string, string[]>): void {
  if (!viewer.slide || !location.pathname.includes(viewer.slide.id)) return;
  const entries = [...new URLSearchParams(location.hash.slice(1))].filter(([key]) => !Object.hasOwn(changes, key));
  for (const [key, values] of Object.entries(changes)) for (const value of values) entries.push([key, value]);
  entries.sort(([a], [b]) => Number(POSITION_KEYS.includes(b)) - Number(POSITION_KEYS.includes(a)));
  const address = new URL(location.href);
  address.hash = String(new URLSearchParams(entries)).replace(/%(2[CF]|3A)/g, (escaped) => decodeURIComponent(escaped));
  if (address.href === location.href) return;
  try {
    history.replaceState(history.state, "", address);
  } catch {
    // Safari limits the rate of changes, which a dragged slider can exceed.
  }
}

export function writePosition(viewer: SlideViewer, position: Position | undefined = viewer.position): void {
  if (!position) return;
  const values = new URLSearchParams(formatPosition(position).slice(1));
  writeAddress(viewer, Object.fromEntries(POSITION_KEYS.map((key) => [key, values.getAll(key)])));
}
