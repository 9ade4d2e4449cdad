// Exchanges one slide's annotations with the server. It goes on sending after the model has moved to another slide.

import { signal } from "@preact/signals";
import type { AnnotationApi } from "../../api/consultation.ts";
import type { AnnotationPage, AnnotationVersion, ChangedAnnotations } from "../../api/generated.ts";
import { type Problem, asProblem, inputProblem } from "../../api/problem.ts";
import { type Annotation, conflictingCopy } from "../../shapes/annotation.ts";
import { raise } from "../../signals.ts";
import type { AnnotationChange, AnnotationModel } from "./model.ts";
import { type Edit, Outbox } from "./outbox.ts";
import { annotationsPath, shapesOf, storedIdOf } from "./server_versions.ts";

const TOO_LARGE = inputProblem("Too large", "a single annotation is larger than 1 MiB", "Simplify its shape.");

/** The author and time of this tab's own change arrive with the next read. */
type Stored = Partial<Omit<AnnotationVersion, "feature">> & { shapes: Annotation[] };

export class AnnotationSync {
  /** Undefined until the server has responded. */
  mayChange: boolean | undefined;
  loaded = false;
  readProblem: Problem | undefined;
  sendProblem: Problem | undefined;
  /** Changes confirmed since the outbox was last empty. */
  sent = 0;
  /** Ids of stored features that cannot be drawn. */
  readonly unreadable = new Set<string>();
  readonly outbox = new Outbox();
  private readonly stored = new Map<string, Stored>();
  private version = 0;
  private running: Promise<void> | undefined;
  /** Whether the outbox may hold the work of someone who was allowed to save it. */
  private wasWriter = false;

  constructor(
    readonly slideId: string,
    private readonly api: AnnotationApi,
    private readonly model: AnnotationModel,
    /** The slides of one pane share it. */
    private readonly revision = signal(0),
  ) {}

  get unsaved(): number {
    return this.outbox.edits.size;
  }

  get finished(): boolean {
    return this.unsaved === 0 && this.running === undefined;
  }

  /** Whether sending has stopped until the user acts. */
  get refused(): boolean {
    return this.sendProblem !== undefined && !this.sendProblem.retryable && !this.sendProblem.needsLogin;
  }

  storedVersion(id: string): Stored | undefined {
    return this.stored.get(storedIdOf(id));
  }

  /** The annotations whose current version is in one of the ranges. */
  changedIn(versions: number[][]): string[] {
    return [...this.stored].filter(([, { version = 0 }]) => versions.some(([first = 0, last = 0]) => first <= version && version <= last)).map(([id]) => id);
  }

  /** Saving one shape of a group would delete the others. */
  isLocked(id: string): boolean {
    return (this.storedVersion(id)?.shapes.length ?? 0) > (this.mayChange ? 1 : 0);
  }

  /** Queues this user's change. What readers draw stays in the model only. */
  add(change: AnnotationChange): void {
    if (this.mayChange === false && !this.wasWriter) return;
    const edits = [...change.delete.map((id) => ({ id })), ...change.put.map((feature) => ({ id: feature.id, feature }))];
    for (const edit of edits) this.outbox.add({ ...edit, replaces: this.stored.get(edit.id)?.version });
    if (this.refused) this.sendProblem = undefined;
    raise(this.revision);
  }

  /** Queues the edits that an earlier page in this tab could not send. */
  resume(edits: Edit[]): void {
    this.wasWriter = true;
    for (const edit of edits) this.outbox.add(edit);
    this.show(edits.map(({ id }) => id));
  }

  discard(): void {
    const ids = [...this.outbox.edits.keys()];
    this.outbox.edits.clear();
    this.sendProblem = undefined;
    this.show(ids);
    raise(this.revision);
  }

  /** Brings these annotations up to date in the model. An unsent edit takes precedence over the stored version. */
  show(ids = [...this.stored.keys(), ...this.outbox.edits.keys()]): void {
    if (this.model.slideId !== this.slideId) return;
    const put = ids.flatMap((id) => {
      const edit = this.outbox.edits.get(id);
      return (edit ? edit.feature : this.stored.get(id)?.shapes) ?? [];
    });
    this.model.applyRemote({ delete: ids, put });
  }

  /** Sends and reads until nothing is left or a request fails. Requests never overlap, so no response is outdated. */
  exchange(): Promise<void> {
    return (this.running ??= this.run().finally(() => (this.running = undefined)));
  }

  /** Like `exchange`, but one that is under way may have read before the last change. */
  async catchUp(): Promise<void> {
    await this.running;
    await this.exchange();
  }

  private async run(): Promise<void> {
    const maySend = (): boolean => this.unsaved > 0 && !this.refused && (this.wasWriter || this.readProblem !== undefined);
    for (let again = true; again; ) {
      if (maySend()) await this.send();
      // Also after a failure, because a read renews an expired token.
      const more = await this.read();
      if (this.unsaved === 0) [this.sent, this.sendProblem] = [0, undefined];
      raise(this.revision);
      again = (more && this.model.slideId === this.slideId) || (maySend() && !this.sendProblem);
    }
  }

  private async send(): Promise<void> {
    const changes = this.outbox.nextRequest();
    try {
      if (changes.length === 0) throw TOO_LARGE;
      const { versions } = await this.api.post<ChangedAnnotations>(annotationsPath(this.slideId), { changes });
      this.sendProblem = undefined;
      this.confirm(changes, versions);
    } catch (thrown) {
      this.sendProblem = asProblem(thrown, "the cluster");
    }
    if (!this.sendProblem || this.refused) this.outbox.endRequest();
  }

  private confirm(changes: Edit[], versions: (number | null)[]): void {
    const conflicts: string[] = [];
    for (const [index, edit] of changes.entries()) {
      const version = versions[index];
      if (version == null) {
        conflicts.push(edit.id);
        continue;
      }
      this.sent += 1;
      this.outbox.confirm(edit, version);
      this.stored.set(edit.id, { ...this.stored.get(edit.id), version, shapes: edit.feature ? [edit.feature] : [] });
    }
    if (conflicts.length > 0) this.keepBoth(conflicts);
  }

  private keepBoth(ids: string[]): void {
    const copies = ids.flatMap((id) => this.outbox.edits.get(id)?.feature ?? []).map(conflictingCopy);
    for (const id of ids) this.outbox.edits.delete(id);
    for (const feature of copies) this.outbox.add({ id: feature.id, feature });
    this.show([...ids, ...copies.map(({ id }) => id)]);
    this.model.conflict.value = { copied: copies.length, notDeleted: ids.length - copies.length };
  }

  /** Reads one page, and returns whether there is more. */
  private async read(): Promise<boolean> {
    let page;
    try {
      page = await this.api.get<AnnotationPage>(`${annotationsPath(this.slideId)}?repaired=true&since=${this.version}`);
    } catch (thrown) {
      this.readProblem = asProblem(thrown, "the cluster");
      if (this.readProblem.status === 401 && this.mayChange === undefined) this.setMayChange(false);
      return false;
    }
    this.readProblem = undefined;
    this.setMayChange(page.may_change);
    if (page.version < this.version) {
      this.forgetStored(); // The cluster was restored from a backup.
      return true;
    }
    this.version = page.version;
    this.show(page.items.flatMap((item) => this.store(item)));
    this.loaded ||= !page.more;
    return page.more;
  }

  private setMayChange(mayChange: boolean): void {
    this.mayChange = mayChange;
    this.wasWriter ||= mayChange;
    if (this.wasWriter) return;
    this.outbox.edits.clear();
    this.outbox.endRequest();
  }

  /** Returns the ids of the shapes that may have changed. */
  private store(item: AnnotationVersion): string[] {
    const { feature, ...facts } = item;
    const old = this.stored.get(item.id);
    const shapes = old?.version === item.version ? old.shapes : shapesOf(item);
    this.stored.set(item.id, { ...facts, shapes });
    if (feature && shapes.length === 0) this.unreadable.add(item.id);
    else this.unreadable.delete(item.id);
    return [item.id, ...(old?.shapes.slice(1).map(({ id }) => id) ?? [])];
  }

  private forgetStored(): void {
    const ids = [...this.stored.values()].flatMap(({ shapes }) => shapes.map(({ id }) => id));
    this.stored.clear();
    this.unreadable.clear();
    this.version = 0;
    this.show(ids);
  }
}
