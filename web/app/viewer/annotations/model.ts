// The annotations of the open slide, with undo. It knows nothing of drawing or storage.

import { signal } from "@preact/signals";
import { type Annotation, conflictingCopy } from "../../shapes/annotation.ts";
import { raise } from "../../signals.ts";
import { SpatialIndex } from "./spatial_index.ts";

const UNDO_STEPS_MAX = 200;

export interface AnnotationChange {
  /** New or replaced annotations. */
  put: readonly Annotation[];
  /** Ids of removed annotations. */
  delete: readonly string[];
}

/** Numbers of this user's changes and deletions that met somebody else's change. */
export interface Conflict {
  copied: number;
  notDeleted: number;
}

/** The state that some annotations are to get, by id. Undefined removes the annotation. */
type Step = Map<string, Annotation | undefined>;

export class AnnotationModel {
  /** The slide that the annotations belong to. */
  slideId: string | undefined;
  /** Edits of locked annotations are ignored. */
  isLocked: (id: string) => boolean = () => false;
  /** Stores one of this user's edits, including undo and redo. A signal would merge two edits, and lose the first. */
  save: (change: AnnotationChange) => void = () => {};
  /** Applies text that is still being typed. Called before the slide or the page is left. */
  finishInput: () => void = () => {};
  /** Keeps an outline that is only begun. Called when the page is left. */
  finishDrawing: () => void = () => {};
  /** Rises after every change, whatever its source. */
  readonly revision = signal(0);
  /** The latest one. */
  readonly conflict = signal<Conflict | undefined>(undefined);
  readonly index = new SpatialIndex();
  private readonly annotations = new Map<string, Annotation>();
  private undoSteps: Step[] = [];
  private redoSteps: Step[] = [];

  get size(): number {
    return this.annotations.size;
  }

  get canUndo(): boolean {
    return this.undoSteps.length > 0;
  }

  get canRedo(): boolean {
    return this.redoSteps.length > 0;
  }

  get(id: string): Annotation | undefined {
    return this.annotations.get(id);
  }

  all(): Annotation[] {
    return [...this.annotations.values()];
  }

  /** Forgets the previous slide's annotations. This is not a local change. */
  open(slideId: string | undefined): void {
    if (slideId !== undefined && slideId === this.slideId) return;
    this.finishInput();
    this.slideId = slideId;
    this.undoSteps = [];
    this.redoSteps = [];
    this.apply(stepOf({ delete: [...this.annotations.keys()] }));
  }

  /** Applies this user's change as one undo step. */
  edit(change: Partial<AnnotationChange>): void {
    const step = this.withoutUnchanged(stepOf(change));
    for (const id of step.keys()) if (this.isLocked(id)) step.delete(id);
    if (step.size === 0) return;
    this.redoSteps = [];
    this.applyLocal(step, this.undoSteps);
  }

  /** Adds this user's version beside the one that arrived while they typed or dragged. */
  keepBoth(annotation: Annotation): void {
    this.edit({ put: [conflictingCopy(annotation)] });
    this.conflict.value = { copied: 1, notDeleted: 0 };
  }

  /** Applies a change made elsewhere. Its annotations leave the history, so that undo never overwrites a colleague's work. */
  applyRemote(change: Partial<AnnotationChange>): void {
    const step = this.withoutUnchanged(stepOf(change));
    if (step.size === 0) return;
    for (const earlier of [...this.undoSteps, ...this.redoSteps]) {
      for (const id of step.keys()) earlier.delete(id);
    }
    this.undoSteps = this.undoSteps.filter(({ size }) => size > 0);
    this.redoSteps = this.redoSteps.filter(({ size }) => size > 0);
    this.apply(step);
  }

  /** Lets this user undo a change that the server has made for them. `before` has the annotations as they were. */
  addUndoStep(before: Step): void {
    if (before.size === 0) return;
    this.undoSteps = [...this.undoSteps, before].slice(-UNDO_STEPS_MAX);
    this.redoSteps = [];
    this.apply(new Map());
  }

  undo(): void {
    const step = this.undoSteps.pop();
    if (step) this.applyLocal(step, this.redoSteps);
  }

  redo(): void {
    const step = this.redoSteps.pop();
    if (step) this.applyLocal(step, this.undoSteps);
  }

  private withoutUnchanged(step: Step): Step {
    for (const [id, annotation] of step) if (isSameJson(annotation, this.annotations.get(id))) step.delete(id);
    return step;
  }

  private applyLocal(step: Step, history: Step[]): void {
    history.push(new Map([...step.keys()].map((id) => [id, this.annotations.get(id)])));
    if (history.length > UNDO_STEPS_MAX) history.shift();
    this.save(this.apply(step));
  }

  private apply(step: Step): AnnotationChange {
    const change = { put: [] as Annotation[], delete: [] as string[] };
    for (const [id, annotation] of step) {
      if (annotation) {
        this.annotations.set(id, annotation);
        change.put.push(annotation);
      } else {
        this.annotations.delete(id);
        change.delete.push(id);
      }
    }
    this.index.update(change.put, change.delete);
    raise(this.revision);
    return change;
  }
}

function stepOf(change: Partial<AnnotationChange>): Step {
  const step: Step = new Map(change.delete?.map((id) => [id, undefined]));
  for (const annotation of change.put ?? []) step.set(annotation.id, annotation);
  return step;
}

/** Ignores the order of keys and undefined members, which do not survive a trip through a server. */
export function isSameJson(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  return Object.keys({ ...a, ...b }).every((key) => isSameJson(Reflect.get(a, key), Reflect.get(b, key)));
}
