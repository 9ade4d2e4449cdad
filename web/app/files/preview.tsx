// Loads thumbnails and labels as they scroll into view, a few at a time.

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { loadPreview } from "../api/archive.ts";
import { guestBase } from "../api/guest_slides.ts";
import { NO_AUTH } from "../api/material_tokens.ts";
import { ifAbsent } from "../api/problem.ts";
import type { Material, SlideInfo } from "../api/types.ts";
import { concurrencyLimit } from "../live/concurrency_limit.ts";
import { MaterialSource } from "../pixels/material_reader.ts";
import { deepZoomPath } from "../pixels/pyramid.ts";
import { api, health, isGuest, tokens } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { useLoad, useRetry } from "../ui/hooks.ts";
import { Icon } from "../ui/icons.tsx";
import { namesHidden } from "../ui/privacy.ts";
import { drawTurned } from "../pixels/canvas_helpers.ts";
import { labelTurns } from "./label_rotation.ts";
import { quickThumbnail } from "./quick_thumbnail.ts";
import { holdersOf } from "../api/sources.ts";

const CONCURRENT_MAX = 4;
/** Number of cached thumbnails. */
const CACHED_MAX = 300;
/** Plain images above this size get no thumbnail. */
const IMAGE_BYTES_MAX = 4e6;
/** The plain images that a node can scale. To fetch another one would be a download. */
const SCALED_TYPES = ["image/jpeg", "image/png", "image/jp2"];
/** Levels with a longer side, in pixels, are too expensive to render as a thumbnail. */
const LEVEL_SIDE_MAX = 4096;
/** In pixels: twice what a card shows. */
const SIDE_MAX = 360;

type Kind = "thumbnail" | "label";

const cache = new Map<string, string>();
const inTurn = concurrencyLimit(CONCURRENT_MAX);

export function Preview({ material, kind = "thumbnail" }: { material: Material; kind?: Kind }): Child {
  const [frame, [isInView, setInView]] = [useRef<HTMLSpanElement>(null), useState(false)];
  useLayoutEffect(() => {
    const observer = new IntersectionObserver((entries) => entries.some((entry) => entry.isIntersecting) && setInView(true), { rootMargin: "200px" });
    observer.observe(frame.current!);
    return () => observer.disconnect();
  }, []);
  const isReadable = material.state === "archived" || holdersOf(material).some(({ state }) => state === "verified");
  // A plain picture may be a request form.
  const isWanted = isInView && isReadable && !(namesHidden.value && isPlainImage(material));
  // Pictures of a list that has been left must not hold up the slide that was opened from it.
  const shown = useMemo(() => new AbortController(), []);
  useLayoutEffect(() => () => shown.abort(), []);
  const address = useRetried(() => (isWanted ? cached(material, kind, shown.signal) : undefined), [material.id, isWanted]);
  const icon = kind === "thumbnail" && <Icon name={address === "" ? "file" : "slide"} />;
  return <span ref={frame} class={kind === "label" ? "card-label" : "thumb"}>{address ? <img alt="" src={address} /> : icon}</span>;
}

/** Loads a picture, and tries again while that fails. */
export function useRetried<T>(load: () => Promise<T> | undefined, inputs: unknown[]): T | undefined {
  const { value, error, reload } = useLoad(load, inputs);
  useRetry(error, reload);
  return value;
}

/** Returns an empty address if the file has no such picture. */
async function cached(material: Material, kind: Kind, signal: AbortSignal): Promise<string> {
  const key = `${material.id} ${kind}`;
  const address = cache.get(key) ?? (await load(material, kind, signal).catch(ifAbsent)) ?? "";
  cache.delete(key);
  cache.set(key, address);
  for (const [oldest, evicted] of cache) {
    if (cache.size <= CACHED_MAX) break;
    cache.delete(oldest);
    URL.revokeObjectURL(evicted);
  }
  return address;
}

async function load(material: Material, kind: Kind, signal: AbortSignal): Promise<string | undefined> {
  const isStoredSlide = material.state !== "archived" && mayBeSlide(material);
  if (kind === "thumbnail" && isStoredSlide && !isGuest) {
    const address = await quickThumbnail(material.id, signal);
    if (address) return address;
  }
  return inTurn(() => loadStepByStep(material, kind, signal));
}

/** A file that has not been inspected may be one. */
function mayBeSlide(material: Material): boolean {
  const { origin, content, media_type: type, size } = material;
  if (isPlainImage(material)) return SCALED_TYPES.includes(type) && size <= IMAGE_BYTES_MAX;
  return !origin && (!content || content.kind === "slide");
}

function isPlainImage({ media_type: type }: Material): boolean {
  return type.startsWith("image/") && type !== "image/tiff";
}

async function loadStepByStep(material: Material, kind: Kind, signal: AbortSignal): Promise<string | undefined> {
  signal.throwIfAborted();
  const { id, content } = material;
  if (material.state === "archived") {
    const preview = content?.kind === "other" ? undefined : await loadPreview(api, id, kind, signal);
    if (preview) URL.revokeObjectURL(preview.src);
    return preview && pictureAddress(preview);
  }
  const source = new MaterialSource(health, isGuest ? NO_AUTH : tokens.of(id, isPlainImage(material) ? "download" : "view"));
  source.update(holdersOf(material));
  if (!mayBeSlide(material) || (kind === "label" && isPlainImage(material))) return undefined;
  const slide = await source.json<SlideInfo>(isGuest ? `${guestBase(material)}/slide` : `/v1/materials/${id}/slide`, signal);
  const path = kind === "label" ? slide.associated.find(({ name }) => name === "label")?.url : thumbnailPath(slide);
  if (path === undefined) return undefined;
  // A damaged profile leaves the colours as they are stored.
  const corrected = kind === "thumbnail" && slide.icc ? await source.image(`${path}${path.includes("?") ? "&" : "?"}icc=srgb`, signal).catch(ifAbsent) : undefined;
  const image = corrected ?? (await source.image(path, signal));
  return pictureAddress(image, kind === "label" ? labelTurns(image, slide) : 0);
}

/** The scanner's own thumbnail, or the smallest Deep Zoom level that fills the frame. */
function thumbnailPath(slide: SlideInfo): string | undefined {
  const embedded = slide.associated.find((image) => image.name === "thumbnail");
  // The profile is that of the levels.
  if (embedded && !slide.icc) return embedded.url;
  const smallest = slide.levels.at(-1);
  if (!smallest || Math.max(smallest.width, smallest.height) > LEVEL_SIDE_MAX) return embedded?.url;
  return `${deepZoomPath(slide)}/8/0_0.jpg?tile_size=256&overlap=0`;
}

/** A small copy, so that the cache takes little memory. */
function pictureAddress(image: HTMLImageElement, turns = 0): string {
  return drawTurned(document.createElement("canvas"), image, turns, SIDE_MAX).toDataURL("image/jpeg", 0.85);
}
