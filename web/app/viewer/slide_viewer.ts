// Wrapper around OpenSeadragon that works in level-0 pixels.

import OpenSeadragon from "openseadragon";
import type { SlideInfo } from "../api/types.ts";
import type { MaterialSource } from "../pixels/source.ts";
import { FINAL, SlideTileSource } from "../pixels/tile_source.ts";
import type { Position } from "./position.ts";

/** Number of decoded tiles cached. A large screen needs about 700 between two levels a factor of four apart. */
const TILES_CACHED_MAX = 1_200;
/** Concurrent requests. Browsers allow six per node. */
const TILES_LOADING_MAX = 18;
/** Longer than trying three replicas, so that the page's own timeouts fire first. */
const TILE_TIMEOUT_MS = 90_000;
/** Delay before retrying failed tiles. */
const RETRY_DELAY_MS = 1_000;

export interface OverlayHandle {
  /** 0 to 1 */
  setOpacity: (opacity: number) => void;
  remove: () => void;
}

/** Canvas matrix `[a, b, c, d, e, f]` from level 0 to the screen. */
export type Transform = [number, number, number, number, number, number];

export class SlideViewer {
  /** The current slide, set once it has opened. */
  slide: SlideInfo | undefined;
  private readonly osd: OpenSeadragon.Viewer;
  private readonly missing = new Set<OpenSeadragon.Tile>();
  private readonly listeners: (() => void)[] = [];
  private retryTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(element: HTMLElement, navigator: HTMLElement) {
    this.osd = OpenSeadragon({
      element,
      navigatorElement: navigator,
      showNavigator: true,
      navigatorAutoFade: false,
      navigatorRotate: false,
      showNavigationControl: false,
      imageLoaderLimit: TILES_LOADING_MAX,
      maxImageCacheCount: TILES_CACHED_MAX,
      maxTilesPerFrame: 8,
      timeout: TILE_TIMEOUT_MS,
      animationTime: 0.6,
      springStiffness: 9,
      zoomPerScroll: 1.3,
      minZoomImageRatio: 0.7,
      maxZoomPixelRatio: 4,
      visibilityRatio: 0.4,
      gestureSettingsMouse: { clickToZoom: false, dblClickToZoom: true },
      gestureSettingsTouch: { pinchRotate: false },
    });
    // The page handles keys itself, so that they work regardless of focus.
    this.osd.addHandler("canvas-key", (event) => {
      event.preventDefaultAction = true;
    });
    for (const event of ["open", "update-viewport", "resize", "animation-finish"] as const) {
      this.osd.addHandler(event, () => this.notify());
    }
    this.watchFailures(this.osd);
    if (this.osd.navigator) this.watchFailures(this.osd.navigator);
  }

  /** Called after each change of the view. */
  onChange(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** Called when the view stops moving. */
  onIdle(listener: () => void): void {
    this.osd.addHandler("animation-finish", listener);
  }

  show(slide: SlideInfo, source: MaterialSource, position: Position | undefined): void {
    this.slide = undefined;
    this.osd.addOnceHandler("open", () => {
      this.slide = slide;
      this.osd.navigator?.updateSize(); // It was measured before being moved into place.
      this.osd.viewport.setRotation(position?.rotation ?? 0, true);
      if (position) this.goTo(position, true);
      else this.osd.viewport.goHome(true);
      this.notify();
    });
    this.osd.open(new SlideTileSource(slide, source) as never);
  }

  close(): void {
    this.slide = undefined;
    this.missing.clear();
    this.osd.close();
    this.notify();
  }

  /** Screen pixels per pixel of level 0. */
  get zoom(): number {
    return this.osd.viewport.getZoom(true) * this.zoomUnit;
  }

  /** The zoom that shows the whole slide. */
  get fitZoom(): number {
    const size = this.osd.viewport.getContainerSize();
    const slide = this.slide;
    return slide ? Math.min(size.x / slide.width, size.y / slide.height) : 1;
  }

  zoomTo(zoom: number): void {
    this.osd.viewport.zoomTo(zoom / this.zoomUnit).applyConstraints();
  }

  zoomBy(factor: number): void {
    this.osd.viewport.zoomBy(factor).applyConstraints();
  }

  /** Pans by fractions of the visible area. */
  panBy(across: number, down: number): void {
    const { viewport } = this.osd;
    const bounds = viewport.getBoundsNoRotate();
    const delta = new OpenSeadragon.Point(across * bounds.width, down * bounds.height).rotate(-viewport.getRotation());
    viewport.panBy(delta).applyConstraints();
  }

  rotateBy(degrees: number): void {
    this.osd.viewport.rotateBy(degrees).applyConstraints();
  }

  home(): void {
    this.osd.viewport.setRotation(0);
    this.osd.viewport.goHome();
  }

  /** The view's target position, ignoring any animation in progress. */
  get position(): Position | undefined {
    const { slide } = this;
    if (!slide) return undefined;
    const centre = this.osd.viewport.getCenter(false);
    return {
      x: centre.x * slide.width,
      y: centre.y * slide.width,
      zoom: this.osd.viewport.getZoom(false) * this.zoomUnit,
      rotation: this.osd.viewport.getRotation(),
    };
  }

  goTo(position: Position, immediately = false): void {
    const { slide } = this;
    if (!slide) return;
    const { viewport } = this.osd;
    viewport.setRotation(position.rotation, immediately);
    viewport.zoomTo(position.zoom / this.zoomUnit, undefined, immediately);
    viewport.panTo(new OpenSeadragon.Point(position.x / slide.width, position.y / slide.width), immediately);
    viewport.applyConstraints(immediately);
  }

  /** From pixels of level 0 to pixels of the viewer's element. */
  get transform(): Transform | undefined {
    const { slide } = this;
    if (!slide) return undefined;
    const at = (x: number, y: number): OpenSeadragon.Point =>
      this.osd.viewport.pixelFromPoint(new OpenSeadragon.Point(x, y), true);
    const origin = at(0, 0);
    const across = at(1, 0).minus(origin).divide(slide.width);
    const down = at(0, 1).minus(origin).divide(slide.width);
    return [across.x, across.y, down.x, down.y, origin.x, origin.y];
  }

  /**
   * Adds an image scaled to the slide's width, and calls `done` once it is added. The URL must stay valid until the
   * overlay is removed.
   */
  addOverlay(url: string, opacity: number, done: () => void): OverlayHandle {
    let item: OpenSeadragon.TiledImage | undefined;
    let [currentOpacity, active] = [opacity, true];
    const remove = (): void => {
      active = false;
      if (item) this.osd.world.removeItem(item);
    };
    const success = (event: Event): void => {
      ({ item } = event as unknown as { item: OpenSeadragon.TiledImage });
      if (!active) return remove();
      item.setOpacity(currentOpacity);
      done();
    };
    this.osd.addSimpleImage({ url, x: 0, y: 0, width: 1, opacity, success });
    const setOpacity = (to: number): void => {
      currentOpacity = to;
      item?.setOpacity(to);
    };
    return { setOpacity, remove };
  }

  /** Retries failed tiles, which may now be available on another node. */
  retryMissing(): void {
    clearTimeout(this.retryTimer);
    this.retryTimer = undefined;
    if (this.missing.size === 0) return;
    for (const tile of this.missing) {
      tile.exists = true;
      tile.unload(true); // It may be marked as loaded despite being empty.
    }
    this.missing.clear();
    // An idle view counts as complete once all tiles have loaded or failed, so a plain redraw would request nothing.
    this.osd.world.update(true);
    this.osd.navigator?.world.update(true);
  }

  private watchFailures(viewer: OpenSeadragon.Viewer): void {
    viewer.addHandler("tile-load-failed", ({ tile, message }) => {
      if (!message.startsWith(FINAL)) this.markMissing(tile);
    });
    // This is the only way to detect a tile that was downloaded but could not be prepared for drawing.
    for (const event of ["tile-loaded", "tile-unloaded"] as const) {
      viewer.addHandler(event, ({ tile }) => {
        if (!tile.exists) this.markMissing(tile);
      });
    }
  }

  private markMissing(tile: OpenSeadragon.Tile): void {
    this.missing.add(tile);
    this.retryTimer ??= setTimeout(() => this.retryMissing(), RETRY_DELAY_MS);
  }

  /** At OpenSeadragon's zoom 1, the image is as wide as the viewer. */
  private get zoomUnit(): number {
    return this.osd.viewport.getContainerSize().x / (this.slide?.width ?? 1);
  }

  private notify(): void {
    for (const listener of this.listeners) listener();
  }
}
