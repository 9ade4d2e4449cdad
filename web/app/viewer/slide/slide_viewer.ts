// Wrapper around OpenSeadragon that works in level-0 pixels.

import { signal } from "@preact/signals";
import OpenSeadragon from "openseadragon";
import type { SlideInfo } from "../../api/types.ts";
import { magnificationSteps, nativeMagnification, pixelSize, type Step } from "../../pixels/scale.ts";
import type { MaterialSource } from "../../pixels/material_reader.ts";
import type { PlaneSelection } from "../../pixels/plane_selection.ts";
import { raise, whenChanged } from "../../signals.ts";
import { chooseDrawer } from "./canvas_or_webgl.ts";
import { Gestures } from "./gestures.ts";
import type { Position } from "./position_encoding.ts";
import { SlideColours } from "./slide_colours.ts";
import { TileRetry } from "./tile_retry.ts";
import { TileScheduler } from "./tile_scheduler.ts";
import { BESIDE_THE_SLIDE, LOADING, viewStateOf } from "./view_state.ts";
import { zoomByWheel } from "./wheel_zoom.ts";

/** Number of decoded tiles cached. A large screen shows up to 500. */
const TILES_CACHED_MAX = 800;
/**
 * Smallest size of a level's pixel on the screen. With the default of 0.5, a power of two could load four times as many
 * tiles as the screen can show.
 */
const PIXEL_RATIO_MIN = 0.55;
/** More than any screen has, because `TileScheduler` chooses among them. */
const TILES_OFFERED_MAX = 1_000;
/** For overlays. Requests for tiles have their own timeouts. */
const IMAGE_TIMEOUT_MS = 90_000;
/** Zoom limits, unless a magnification button lies beyond them: a share of the whole slide's zoom, and screen pixels. */
const HOME_SHARE_MIN = 0.7;
const ZOOM_MAX = 4;

export interface OverlayHandle {
  /** 0 to 1 */
  setOpacity: (opacity: number) => void;
  remove: () => void;
}

/** Shapes on a canvas of their own, over the slide. */
export interface Layer {
  draw: () => void;
  paintInto: (context: CanvasRenderingContext2D) => void;
}

/** Canvas matrix `[a, b, c, d, e, f]` from level 0 to the screen. */
export type Transform = [number, number, number, number, number, number];

export class SlideViewer {
  /** The current slide, set once it has opened. */
  slide: SlideInfo | undefined;
  /** That of the last frame. */
  state = LOADING;
  readonly gestures: Gestures;
  readonly colours: SlideColours;
  /** From top to bottom. */
  readonly layers = new Set<Layer>();
  /** Rises after each change of the view. */
  readonly revision = signal(0);
  /** Rises when a slide has opened or closed. */
  readonly slideRevision = signal(0);
  /** Rises when the view stops moving. */
  readonly stops = signal(0);
  private readonly osd: OpenSeadragon.Viewer;
  private readonly retry: TileRetry;
  private opening: { slide: SlideInfo; position: Position | undefined } | undefined;

  constructor(
    readonly element: HTMLElement,
    navigator?: HTMLElement,
  ) {
    this.osd = OpenSeadragon({
      element,
      drawer: chooseDrawer(),
      ...(navigator && { navigatorElement: navigator, showNavigator: true }),
      navigatorAutoFade: false,
      navigatorRotate: false,
      showNavigationControl: false,
      immediateRender: true,
      maxImageCacheCount: TILES_CACHED_MAX,
      maxTilesPerFrame: TILES_OFFERED_MAX,
      minPixelRatio: PIXEL_RATIO_MIN,
      timeout: IMAGE_TIMEOUT_MS,
      animationTime: matchMedia("(prefers-reduced-motion: reduce)").matches ? 0 : 0.6,
      springStiffness: 9,
      preserveImageSizeOnResize: true,
      preserveViewport: true, // Switching the colour profile replaces the image.
      visibilityRatio: 0.4,
      gestureSettingsMouse: { clickToZoom: false, dblClickToZoom: true },
      gestureSettingsTouch: { pinchRotate: false },
    });
    // OpenSeadragon starts with one object for the present and the previous size, so the first resize would zoom.
    Object.assign(this.osd.viewport, { containerSize: this.osd.viewport.getContainerSize() });
    // The page handles keys itself, so that they work regardless of focus.
    this.osd.addHandler("canvas-key", (event) => {
      event.preventDefaultAction = true;
    });
    this.osd.canvas.setAttribute("role", "application");
    this.osd.canvas.setAttribute("aria-label", "Slide");
    this.osd.addHandler("open", () => this.opened());
    const scheduler = new TileScheduler(this.osd);
    this.osd.addHandler("update-viewport", () => {
      const image = this.osd.world.getItemAt(0);
      this.state = image && !image.getDrawArea() ? BESIDE_THE_SLIDE : viewStateOf(scheduler.sharpTiles(), this.retry.failures, this.holesInView());
    });
    for (const event of ["update-viewport", "animation-finish"] as const) this.osd.addHandler(event, () => this.notify());
    this.osd.addHandler("viewport-change", () => this.limitZoom());
    // Without a graphics card, interpolation takes most of a frame. It is not missed while the slide moves.
    const interpolate = (isOn: boolean): void => void (this.osd.drawer.getType() === "canvas" && this.osd.drawer.setImageSmoothingEnabled(isOn));
    this.osd.addHandler("animation-start", () => interpolate(false));
    this.osd.addHandler("animation-finish", () => interpolate(true));
    this.osd.addHandler("animation-finish", () => raise(this.stops));
    zoomByWheel(this.osd);
    this.retry = new TileRetry(this.osd);
    this.colours = new SlideColours(this.osd);
    this.gestures = new Gestures(this.osd, () => this.slide?.width ?? 1);
  }

  /** Resizing keeps the magnification. After this call, a view of the whole slide is fitted to the new size instead. */
  refitOnResize(): void {
    const { viewport } = this.osd;
    let [homeZoom, needsRefit] = [NaN, false];
    whenChanged(this.revision, () => (homeZoom = viewport.getHomeZoom()));
    // The zoom may have changed since the last frame. The home zoom is already that of the new size.
    this.osd.addHandler("resize", () => void (needsRefit = Math.abs(viewport.getZoom() / homeZoom - 1) < 1e-6));
    this.osd.addHandler("viewport-change", () => {
      if (needsRefit) viewport.goHome(true);
      needsRefit = false;
    });
  }

  show(slide: SlideInfo, source: MaterialSource, position: Position | undefined, selection?: PlaneSelection): void {
    if (this.slide) this.close();
    this.opening = { slide, position };
    this.osd.open(this.colours.open(slide, source, selection) as never);
  }

  close(): void {
    this.slide = this.opening = undefined;
    this.state = LOADING;
    this.retry.clear();
    this.colours.close();
    this.osd.close();
    raise(this.slideRevision);
    this.notify();
  }

  destroy(): void {
    this.close();
    this.osd.destroy();
  }

  focus(): void {
    this.osd.canvas.focus({ preventScroll: true });
  }

  /** The drawn slide with its overlays. */
  get canvas(): HTMLCanvasElement {
    return this.osd.drawer.canvas as HTMLCanvasElement;
  }

  /** In CSS pixels. */
  get size(): { x: number; y: number } {
    return this.osd.viewport.getContainerSize();
  }

  /** A wider level is not needed to show that slide whole. */
  overviewWidthMax({ width, height }: SlideInfo): number {
    return (Math.min(this.size.x, (this.size.y * width) / height) * devicePixelRatio) / PIXEL_RATIO_MIN;
  }

  /** The magnification at zoom 1, if the slide has a scale. */
  get nativeMagnification(): number | undefined {
    return nativeMagnification(this.slide?.objective_power, pixelSize(this.slide)?.[0]);
  }

  get steps(): Step[] {
    return magnificationSteps(this.nativeMagnification);
  }

  /** Screen pixels per pixel of level 0. */
  get zoom(): number {
    return this.osd.viewport.getZoom(true) * this.zoomUnit;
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

  rotateTo(degrees: number): void {
    this.osd.viewport.setRotation(degrees, true);
  }

  home(): void {
    this.osd.viewport.setRotation(0);
    this.osd.viewport.goHome();
  }

  get isHome(): boolean {
    const { viewport } = this.osd;
    return viewport.getRotation() % 360 === 0 && Math.abs(viewport.getZoom() / viewport.getHomeZoom() - 1) < 1e-3;
  }

  /** Draws with this many pixels per CSS pixel, from a finer level if there is one. It holds for all viewers. */
  setDensity(ratio: number): void {
    Object.assign(OpenSeadragon, { pixelDensityRatio: ratio });
    this.osd.forceResize();
    this.osd.forceRedraw();
  }

  /** The view's target position, ignoring any animation in progress. */
  get position(): Position | undefined {
    return this.positionAt(false);
  }

  /** The position on the screen now. */
  get drawnPosition(): Position | undefined {
    return this.positionAt(true);
  }

  goTo(position: Position, immediately = false): void {
    this.place(position, immediately);
    if (this.slide) this.osd.viewport.applyConstraints(immediately);
  }

  /** Like `goTo`, but also to positions outside the slide. */
  place(position: Position, immediately = true): void {
    const { slide } = this;
    if (!slide) return;
    const { viewport } = this.osd;
    viewport.setRotation(position.rotation, immediately);
    viewport.zoomTo(position.zoom / this.zoomUnit, undefined, immediately);
    viewport.panTo(new OpenSeadragon.Point(position.x / slide.width, position.y / slide.width), immediately);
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
    this.retry.now();
  }

  /** The tiles that the file lacks, which nodes draw white. */
  private holesInView(): OpenSeadragon.Rect[] {
    const { slide } = this;
    if (!slide?.holes) return [];
    const all = slide.holes.map((hole) => new OpenSeadragon.Rect(...hole).times(1 / slide.width));
    return all.filter((hole) => hole.intersection(this.osd.viewport.getBounds(true)));
  }

  private opened(): void {
    if (!this.opening) return;
    const { slide, position } = this.opening;
    this.slide = slide;
    this.osd.navigator?.updateSize(); // It was measured before being moved into place.
    this.rotateTo(position?.rotation ?? 0);
    this.limitZoom();
    if (position) this.goTo(position, true);
    else this.osd.viewport.goHome(true);
    raise(this.slideRevision);
    this.notify();
  }

  private limitZoom(): void {
    const zooms = this.steps.map((step) => step.zoom / this.zoomUnit);
    const home = this.osd.viewport.getHomeZoom();
    Object.assign(this.osd.viewport, {
      minZoomLevel: Math.min(HOME_SHARE_MIN * home, ...zooms),
      maxZoomLevel: Math.max(ZOOM_MAX / this.zoomUnit, ...zooms),
    });
  }

  private positionAt(current: boolean): Position | undefined {
    if (!this.slide) return undefined;
    const { viewport } = this.osd;
    const { x, y } = viewport.getCenter(current).times(this.slide.width);
    return { x, y, zoom: viewport.getZoom(current) * this.zoomUnit, rotation: viewport.getRotation(current) };
  }

  /** At OpenSeadragon's zoom 1, the image is as wide as the viewer. */
  private get zoomUnit(): number {
    return this.osd.viewport.getContainerSize().x / (this.slide?.width ?? 1);
  }

  private notify(): void {
    for (const layer of this.layers) layer.draw();
    raise(this.revision);
  }
}
