// The focal plane, time point and channels that a viewer shows, and their form in tile URLs and in the page's address.

import type { SlideChannel } from "../api/generated.ts";
import type { SlideInfo } from "../api/types.ts";

export const SELECTION_KEYS = ["z", "t", "channels"] as const;

export interface PlaneSelection {
  z: number;
  t: number;
  /** All channels of the image, with their present settings. */
  channels: SlideChannel[];
}

export function defaultSelection(slide: SlideInfo): PlaneSelection {
  return { z: slide.z?.index ?? 0, t: slide.t?.index ?? 0, channels: slide.channels ?? [] };
}

/** Empty for the default. Other planes also name the channels, so that all planes have the same contrast. */
export function selectionQuery(slide: SlideInfo, selection: PlaneSelection): URLSearchParams {
  const query = new URLSearchParams();
  const initial = defaultSelection(slide);
  if (JSON.stringify(selection) === JSON.stringify(initial)) return query;
  for (const key of ["z", "t"] as const) if (selection[key] !== initial[key]) query.set(key, String(selection[key]));
  const shown = selection.channels.flatMap(({ shown, color, min, max }, index) => (shown ? [`${index}:${color}:${min}-${max}`] : []));
  if (selection.channels.length > 0) query.set("channels", shown.join(",") || "none");
  return query;
}

/** Ignores what the slide does not have. */
export function parseSelection(slide: SlideInfo, query: URLSearchParams): PlaneSelection {
  const selection = defaultSelection(slide);
  for (const key of ["z", "t"] as const) {
    const index = Number.parseInt(query.get(key) ?? "");
    if (index >= 0 && index < (slide[key]?.count ?? 1)) selection[key] = index;
  }
  const items = query.get("channels")?.split(",").map((item) => /^(\d+)(?::([0-9a-f]{6}))?(?::(\d+)-(\d+))?$/i.exec(item));
  if (items === undefined) return selection;
  selection.channels = selection.channels.map((channel, index) => {
    const item = items.find((candidate) => candidate && Number(candidate[1]) === index);
    const [min, max] = [Number(item?.[3]), Number(item?.[4])];
    return { ...channel, shown: Boolean(item), color: item?.[2] ?? channel.color, ...(min < max && max <= 0xffff && { min, max }) };
  });
  return selection;
}
