// Turns clicks and drags into new, selected and changed annotations.

import { signal } from "@preact/signals";
import type { Point } from "../../shapes/point.ts";
import { raise, whenChanged } from "../../signals.ts";
import type { Drag, GestureHandler } from "../slide/gestures.ts";
import type { SlideViewer } from "../slide/slide_viewer.ts";
import { type Annotation, ARROWHEAD, type Classification, newId, SHAPE } from "../../shapes/annotation.ts";
import { finished, handlesOf, moveHandle, shapeOf, type Tool, TOOLS } from "./drawing_tools.ts";
import { distance, isOnOutline, mapPoints } from "../../shapes/geometry.ts";
import { type AnnotationModel, isSameJson } from "./model.ts";

/** How near a click must be, in screen pixels. */
const TOLERANCE_PX = 8;

export class AnnotationEditor implements GestureHandler {
  tool: Tool = "select";
  /** The class of new annotations. */
  classification: Classification | undefined;
  /** May name an annotation that has not been loaded yet. */
  selectedId: string | undefined;
  /** Whether the selected shape can be dragged. Otherwise a drag moves the view. */
  isEditing = false;
  visible = true;
  /** Whether the selected annotation is an arrow that has just been drawn, and waits for its text. */
  wantsText = false;
  /** The annotation being drawn or changed. It enters the model when it is finished. */
  draft: Annotation | undefined;
  /** Rises when the model or the editor's state changes. */
  readonly revision = signal(0);
  /** Tells a selected annotation that has been deleted from one that is still to be loaded. */
  private hadSelected = false;
  private points: Point[] = [];
  /** A drag that the keyboard has begun, and that the next click ends. */
  private held: Drag | undefined;

  constructor(
    readonly model: AnnotationModel,
    private readonly viewer: SlideViewer,
  ) {
    model.finishDrawing = () => this.finishDraft();
    whenChanged(model.revision, () => this.followModel());
  }

  get selected(): Annotation | undefined {
    return this.model.get(this.selectedId ?? "");
  }

  setTool(tool: Tool): void {
    this.tool = tool;
    this.visible = true;
    this.viewer.gestures.cancel();
    this.discard();
  }

  toggleVisible(): void {
    const { visible } = this;
    this.setTool("select");
    this.visible = !visible;
    raise(this.revision);
  }

  toggleEditing(): void {
    this.isEditing = !this.isEditing && !this.model.isLocked(this.selectedId ?? "");
    this.setTool("select");
  }

  select(id: string | undefined, isEditing = this.isEditing && id === this.selectedId): void {
    this.isEditing = isEditing;
    this.selectedId = id;
    this.hadSelected = this.selected !== undefined;
    this.wantsText = false;
    raise(this.revision);
  }

  deleteSelected(): void {
    if (this.selected) this.model.edit({ delete: [this.selected.id] });
  }

  private followModel(): void {
    if (this.hadSelected && !this.selected) return this.select(undefined);
    this.hadSelected = this.selected !== undefined;
    raise(this.revision);
  }

  private finishDraft(): void {
    if (this.points.length < 2) return;
    this.preview(this.points);
    this.commit();
  }

  /** Takes back the last click of an unfinished shape, or else the last edit. */
  undo(): void {
    if (!this.points.pop()) this.model.undo();
    else if (this.points.length > 0) this.preview(this.points);
    else this.discard();
  }

  takesDoubleClick(): boolean {
    return this.tool !== "select";
  }

  click(at: Point): void {
    if (this.held) {
      this.held.move(at);
      return this.held.end();
    }
    if (this.tool === "select") return this.select(this.visible ? this.model.index.at(at, this.tolerance)?.id : undefined);
    const repeats = [this.points[0], this.points.at(-1)].some((point) => point && distance(point, at) < this.tolerance / 2);
    if (!repeats) this.points.push(at);
    this.preview(this.points);
    if (this.points.length === TOOLS[this.tool].points || (repeats && this.points.length > 2)) this.commit();
  }

  hover(at: Point): void {
    if (this.held) this.held.move(at);
    else if (this.points.length > 0) this.preview([...this.points, at]);
  }

  drag(from: Point): Drag | undefined {
    if (this.tool === "select") return this.isEditing ? this.dragSelected(from) : undefined;
    if (this.points.length > 0 || this.tool === "point" || this.tool === "angle") return undefined;
    const path = [from];
    const move = (to: Point): void => {
      if (this.tool !== "region") path[1] = to;
      else if (distance(path.at(-1) ?? from, to) > this.tolerance / 2) path.push(to);
      this.preview(path);
    };
    return { move, end: () => this.commit(), cancel: () => this.discard() };
  }

  /** Picks up the selected annotation's corner at this point, or else the whole annotation. */
  pickUp(at: Point): void {
    this.setTool("select");
    this.held = this.dragSelected(at, true);
    this.isEditing = this.held !== undefined;
    this.held?.move(at);
  }

  private dragSelected(from: Point, anywhere = false): Drag | undefined {
    const { selected: annotation, tolerance } = this;
    if (!annotation || !this.visible || this.model.isLocked(annotation.id)) return undefined;
    const near = handlesOf(annotation.geometry).filter((point) => distance(point, from) <= tolerance);
    const [handle] = near.sort((a, b) => distance(a, from) - distance(b, from));
    // Dragging inside a region moves the view, because the region may fill the screen.
    if (!handle && !anywhere && !isOnOutline(annotation.geometry, from, tolerance)) return undefined;
    const move = (to: Point): void => {
      const shift = ([x, y]: Point): Point => [x + to[0] - from[0], y + to[1] - from[1]];
      const geometry = handle ? moveHandle(annotation.geometry, handle, shift(handle)) : mapPoints(annotation.geometry, shift);
      const nucleus = !handle && annotation.nucleusGeometry && { nucleusGeometry: mapPoints(annotation.nucleusGeometry, shift) };
      this.draft = { ...annotation, geometry, ...nucleus };
      raise(this.revision);
    };
    return { move, end: () => this.commit(annotation), cancel: () => this.discard() };
  }

  private preview(points: Point[]): void {
    const geometry = shapeOf(this.tool, points, this.viewer.position?.rotation ?? 0);
    const metadata = this.tool === "angle" ? { [SHAPE]: "angle" } : this.tool === "arrow" ? { [ARROWHEAD]: ">" } : undefined;
    const properties = { objectType: "annotation", classification: this.classification, metadata };
    this.draft = { type: "Feature", id: this.draft?.id ?? newId(), geometry, properties };
    raise(this.revision);
  }

  private commit(original?: Annotation): void {
    const { draft } = this;
    this.discard();
    const geometry = draft && finished(draft.geometry);
    if (!geometry) return;
    // A colleague may have changed the comment or the shape during the drag.
    const current = this.model.get(draft.id);
    const changed = { ...draft, geometry, properties: (current ?? draft).properties };
    if (current && !isSameJson(current.geometry, original?.geometry)) this.model.keepBoth(changed);
    else this.model.edit({ put: [changed] });
    this.select(draft.id, true);
    // An arrow is drawn to say something about it.
    this.wantsText = this.tool === "arrow";
    if (this.wantsText) this.setTool("select");
  }

  private discard(): void {
    this.points = [];
    this.draft = this.held = undefined;
    raise(this.revision);
  }

  private get tolerance(): number {
    return TOLERANCE_PX / this.viewer.zoom;
  }
}
