// Loads thumbnails or labels as they scroll into view, a few at a time.

import type { Api } from "../api/api.ts";
import { loadPreview } from "../api/archive.ts";
import { Problem } from "../api/problem.ts";
import type { MaterialTokens } from "../api/material_tokens.ts";
import type { Material, SlideInfo } from "../api/types.ts";
import { h } from "../dom.ts";
import { icon } from "../icons.ts";
import type { NodeHealth } from "../pixels/replicas.ts";
import { MaterialSource } from "../pixels/material_reader.ts";
import { turnableLabel } from "../viewer/label_rotation.ts";

const CONCURRENT_MAX = 4;
/** Number of cached thumbnails. */
const CACHED_MAX = 300;
/** Plain images above this size get no thumbnail. */
const IMAGE_BYTES_MAX = 4e6;
/** Levels with a longer side, in pixels, are too expensive to render as a thumbnail. */
const LEVEL_SIDE_MAX = 4096;
/** Delay before retrying a failed thumbnail that is still in view. */
const RETRY_DELAY_MS = 5_000;

export class Thumbnails {
  private readonly loads = new Map<string, Promise<HTMLImageElement | undefined>>();
  private readonly frames = new WeakMap<Element, Material>();
  private readonly waiting: (() => void)[] = [];
  private running = 0;
  private readonly observer = new IntersectionObserver((entries) => {
    for (const { isIntersecting, target } of entries) if (isIntersecting) this.fill(target);
  }, { rootMargin: "200px" });

  constructor(
    private readonly api: Api,
    private readonly health: NodeHealth,
    private readonly tokens: MaterialTokens,
    private readonly kind: "thumbnail" | "label" = "thumbnail",
  ) {}

  /** An empty frame with an icon. */
  frame(): HTMLElement {
    return h("span", { class: "thumb" }, icon("slide"));
  }

  /** Fills the frame once it is in view and the material is readable. */
  request(frame: HTMLElement, material: Material): void {
    const known = this.frames.get(frame);
    this.frames.set(frame, material);
    const readable = (of?: Material): boolean => of?.state === "archived" || (of?.replicas.some((replica) => replica.state === "verified") ?? false);
    if (!readable(known) && readable(material)) this.observer.observe(frame);
  }

  private fill(frame: Element): void {
    const material = this.frames.get(frame);
    if (!material) return;
    this.observer.unobserve(frame);
    let load = this.loads.get(material.id);
    if (!load) {
      load = this.withSlot(() => this.load(material));
      this.loads.set(material.id, load);
      for (const oldest of this.loads.keys()) {
        if (this.loads.size <= CACHED_MAX) break;
        this.loads.delete(oldest);
      }
    }
    load.then(
      (image) => {
        if (image) frame.replaceChildren(image.cloneNode());
        else if (this.kind === "thumbnail") frame.replaceChildren(icon("file"));
      },
      () => {
        this.loads.delete(material.id);
        setTimeout(() => this.observer.observe(frame), RETRY_DELAY_MS);
      },
    );
  }

  private async load(material: Material): Promise<HTMLImageElement | undefined> {
    const signal = AbortSignal.timeout(30_000);
    if (material.state === "archived") return this.loadFromArchive(material, signal);
    const source = new MaterialSource(this.health, this.tokens.of(material.id));
    source.update(material.replicas);
    if (material.media_type.startsWith("image/") && material.media_type !== "image/tiff") {
      if (this.kind === "label" || material.size > IMAGE_BYTES_MAX) return undefined;
      return loadScaled(source, `/v1/materials/${material.id}/file`, signal);
    }
    if (material.origin || (material.content && material.content.kind !== "slide")) return undefined;
    try {
      const slide = await source.json<SlideInfo>(`/v1/materials/${material.id}/slide`, signal);
      if (this.kind === "label") return await loadLabel(source, slide, signal);
      const path = thumbnailPath(slide);
      return path === undefined ? undefined : await loadScaled(source, path, signal);
    } catch (thrown) {
      if (thrown instanceof Problem && !thrown.retryable) return undefined; // Not a slide, or a damaged one.
      throw thrown;
    }
  }

  private async loadFromArchive({ id, content }: Material, signal: AbortSignal): Promise<HTMLImageElement | undefined> {
    const preview = content?.kind === "other" ? undefined : await loadPreview(this.api, id, this.kind, signal);
    return preview && scaleDown(preview).finally(() => URL.revokeObjectURL(preview.src));
  }

  private async withSlot<T>(task: () => Promise<T>): Promise<T> {
    if (this.running >= CONCURRENT_MAX) await new Promise<void>((resolve) => this.waiting.push(resolve));
    this.running += 1;
    try {
      return await task();
    } finally {
      this.running -= 1;
      this.waiting.shift()?.();
    }
  }
}

async function loadLabel(source: MaterialSource, slide: SlideInfo, signal: AbortSignal): Promise<HTMLImageElement | undefined> {
  const label = slide.associated.find(({ name }) => name === "label");
  if (!label) return undefined;
  const image = await loadScaled(source, label.url, signal);
  turnableLabel(image, slide); // Turns it as the viewer does.
  return image;
}

/** The scanner's own thumbnail, or the smallest Deep Zoom level that fills the frame. */
function thumbnailPath(slide: SlideInfo): string | undefined {
  const embedded = slide.associated.find((image) => image.name === "thumbnail");
  if (embedded) return embedded.url;
  const smallest = slide.levels.at(-1);
  if (!smallest || Math.max(smallest.width, smallest.height) > LEVEL_SIDE_MAX) return undefined;
  return `/dzi/${slide.id}_files/8/0_0.jpg?tile_size=256&overlap=0`;
}

async function loadScaled(source: MaterialSource, path: string, signal: AbortSignal): Promise<HTMLImageElement> {
  return scaleDown(await source.image(path, signal));
}

/** Saves memory: scanner thumbnails have about a million pixels. */
async function scaleDown(large: HTMLImageElement): Promise<HTMLImageElement> {
  const scale = Math.min(1, 480 / Math.max(large.naturalWidth, large.naturalHeight));
  const canvas = h("canvas", {
    width: Math.max(1, Math.round(large.naturalWidth * scale)),
    height: Math.max(1, Math.round(large.naturalHeight * scale)),
  });
  canvas.getContext("2d")?.drawImage(large, 0, 0, canvas.width, canvas.height);
  const small = h("img", { alt: "", src: canvas.toDataURL("image/jpeg", 0.85) });
  await small.decode();
  return small;
}
