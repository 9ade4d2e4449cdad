// The marks of the open slide, with undo. It knows nothing of drawing or storage.

import type { Mark } from "./mark.ts";

const UNDO_STEPS_MAX = 200;

export interface MarkChange {
  /** New or replaced marks. */
  put: readonly Mark[];
  /** Ids of removed marks. */
  delete: readonly string[];
}

/** The state that some marks are to get, by id. Undefined removes the mark. */
type Step = Map<string, Mark | undefined>;

export class MarkModel {
  /** The slide that the marks belong to. */
  slideId: string | undefined;
  private readonly marks = new Map<string, Mark>();
  private undoSteps: Step[] = [];
  private redoSteps: Step[] = [];
  private readonly listeners: ((change: MarkChange) => void)[] = [];
  private readonly localListeners: ((change: MarkChange) => void)[] = [];
  private readonly openListeners: (() => void)[] = [];

  get size(): number {
    return this.marks.size;
  }

  get canUndo(): boolean {
    return this.undoSteps.length > 0;
  }

  get canRedo(): boolean {
    return this.redoSteps.length > 0;
  }

  get(id: string): Mark | undefined {
    return this.marks.get(id);
  }

  all(): Mark[] {
    return [...this.marks.values()];
  }

  /** Called after every change, whatever its source. */
  onChange(listener: (change: MarkChange) => void): void {
    this.listeners.push(listener);
  }

  /** Called after this user's edits, including undo and redo. */
  onLocalChange(listener: (change: MarkChange) => void): void {
    this.localListeners.push(listener);
  }

  /** Called when `slideId` has changed and the model is empty. */
  onOpen(listener: () => void): void {
    this.openListeners.push(listener);
  }

  /** Forgets the previous slide's marks. This is not a local change. */
  open(slideId: string | undefined): void {
    if (slideId === this.slideId) return;
    this.slideId = slideId;
    this.undoSteps = [];
    this.redoSteps = [];
    this.apply(stepOf({ delete: [...this.marks.keys()] }));
    for (const listener of this.openListeners) listener();
  }

  /** Applies this user's change as one undo step. */
  edit(change: Partial<MarkChange>): void {
    const step = this.withoutUnchanged(stepOf(change));
    if (step.size === 0) return;
    this.redoSteps = [];
    this.applyLocal(step, this.undoSteps);
  }

  /** Applies a change made elsewhere. Its marks leave the history, so that undo never overwrites a colleague's work. */
  applyRemote(change: Partial<MarkChange>): void {
    const step = this.withoutUnchanged(stepOf(change));
    if (step.size === 0) return;
    for (const earlier of [...this.undoSteps, ...this.redoSteps]) {
      for (const id of earlier.keys()) if (step.has(id)) earlier.delete(id);
    }
    this.undoSteps = this.undoSteps.filter(({ size }) => size > 0);
    this.redoSteps = this.redoSteps.filter(({ size }) => size > 0);
    this.apply(step);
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
    for (const [id, mark] of step) if (isSameJson(mark, this.marks.get(id))) step.delete(id);
    return step;
  }

  private applyLocal(step: Step, history: Step[]): void {
    history.push(new Map([...step.keys()].map((id) => [id, this.marks.get(id)])));
    if (history.length > UNDO_STEPS_MAX) history.shift();
    const change = this.apply(step);
    for (const listener of this.localListeners) listener(change);
  }

  private apply(step: Step): MarkChange {
    const change = { put: [] as Mark[], delete: [] as string[] };
    for (const [id, mark] of step) {
      if (mark) {
        this.marks.set(id, mark);
        change.put.push(mark);
      } else {
        this.marks.delete(id);
        change.delete.push(id);
      }
    }
    for (const listener of this.listeners) listener(change);
    return change;
  }
}

function stepOf(change: Partial<MarkChange>): Step {
  const step: Step = new Map(change.delete?.map((id) => [id, undefined]));
  for (const mark of change.put ?? []) step.set(mark.id, mark);
  return step;
}

/** Ignores the order of keys and undefined members, which do not survive a trip through a server. */
function isSameJson(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  return Object.keys({ ...a, ...b }).every((key) => isSameJson(Reflect.get(a, key), Reflect.get(b, key)));
}
