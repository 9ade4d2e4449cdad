// Decides when annotations are exchanged: for the open slide, and for slides that were left with unsent changes.

import { signal } from "@preact/signals";
import { guestAnnotations } from "../../api/consultation.ts";
import { token } from "../../api/credential_storage.ts";
import { isRestarting } from "../../api/session.ts";
import { plural } from "../../format.ts";
import { api, isGuest, store } from "../../services.ts";
import { raise, whenChanged } from "../../signals.ts";
import { notices } from "../../ui/notices.tsx";
import { SealedStorage, sealingKey } from "../../api/sealed_storage.ts";
import { saveAnnotations } from "./export_file.ts";
import type { AnnotationModel, Conflict } from "./model.ts";
import { keepUnsent, takeUnsent } from "./outbox_persistence.ts";
import { AnnotationSync } from "./sync.ts";

const EXCHANGE_EVERY_MS = 1_000;
/** While events announce the changes. There is none for a change of rights. */
const READ_ANYWAY_EVERY = 15;

/** One for each pane. */
const storages = new Set<AnnotationStorage>();

export class AnnotationStorage {
  /** Of the open slide. */
  current: AnnotationSync | undefined;
  readonly revision = signal(0);
  private isClosed = false;
  private readonly slides = new Map<string, AnnotationSync>();
  private readonly reported = new WeakSet<object>();

  constructor(private readonly model: AnnotationModel) {
    model.isLocked = (id) => this.current?.isLocked(id) === true;
    model.save = (change) => {
      this.current?.add(change);
      this.exchange();
    };
    whenChanged(model.conflict, (conflict) => conflict && this.reportConflict(conflict));
    if (storages.add(this).size === 1) this.serveAll();
  }

  /** Fills the model with the annotations of another slide. */
  open(slideId: string | undefined): void {
    this.model.open(slideId);
    this.current = slideId === undefined ? undefined : this.syncOf(slideId);
    this.current?.show();
    this.retry();
  }

  /** Its unsent changes are still sent. */
  close(): void {
    this.isClosed = true;
  }

  /** Anonymous visitors may see a public slide, but not its annotations. */
  get needsLogin(): boolean {
    return this.current?.readProblem?.status === 401 && token() === undefined;
  }

  get unsavedElsewhere(): number {
    return [...this.slides.values()].reduce((total, sync) => total + (sync === this.current ? 0 : sync.unsaved), 0);
  }

  retry(): void {
    if (this.current?.refused) this.current.sendProblem = undefined;
    this.exchange();
    raise(this.revision);
  }

  private syncOf(slideId: string): AnnotationSync {
    const sync = this.slides.get(slideId) ?? new AnnotationSync(slideId, isGuest ? guestAnnotations(api, slideId) : api, this.model, this.revision);
    this.slides.set(slideId, sync);
    return sync;
  }

  private exchange(mustRead = true): void {
    if (isRestarting()) return; // The token may already be somebody else's.
    for (const sync of this.slides.values()) {
      const watched = sync === this.current && !document.hidden && !this.needsLogin && (mustRead || !sync.loaded || sync.readProblem !== undefined);
      if (watched || (sync.unsaved > 0 && !sync.refused)) void sync.exchange();
      else if (sync === this.current) continue;
      else if (sync.finished) this.slides.delete(sync.slideId);
      else this.offerFile(sync);
    }
    if (this.isClosed && this.slides.size === 0) storages.delete(this);
  }

  /** The first pane lasts as long as the page, so it keeps the timer and the unsent changes of all. */
  private serveAll(): void {
    let ticks = 0;
    setInterval(() => {
      ticks += 1;
      for (const storage of storages) storage.exchange(!store.state.live || ticks % READ_ANYWAY_EVERY === 0);
    }, EXCHANGE_EVERY_MS);
    store.watch(["annotationEvents", "live"], ({ live }) => live && !isRestarting() && storages.forEach(({ current }) => void current?.catchUp()));
    const finishAll = (): AnnotationSync[] => [...storages].flatMap(({ model, slides }) => (model.finishInput(), [...slides.values()]));
    const kept = new SealedStorage(sessionStorage, "annotations");
    sealingKey.subscribe((key) => {
      if (!key) return;
      const { slides, lost } = takeUnsent(kept);
      for (const [id, edits] of slides) if (edits.length > 0) this.syncOf(id).resume(edits);
      if (lost > 0) notices.show(`The browser had no room to keep ${plural(lost, "unsaved annotation")}. `, "warn");
    });
    window.addEventListener("beforeunload", (event) => {
      // After a login has ended, the page is blank and staying is of no use.
      if (finishAll().some(({ unsaved }) => unsaved > 0) && !isRestarting()) event.preventDefault();
    });
    window.addEventListener("pagehide", () => {
      for (const { model } of storages) model.finishDrawing();
      keepUnsent(finishAll().map(({ slideId, outbox }) => [slideId, [...outbox.edits.values()]]), kept);
    });
  }

  /** The slide may have been deleted, so its panel cannot be relied on. */
  private offerFile(sync: AnnotationSync): void {
    const { sendProblem: problem, slideId } = sync;
    if (!problem || this.reported.has(problem)) return;
    this.reported.add(problem);
    const run = (): void => {
      saveAnnotations([...sync.outbox.edits.values()].flatMap(({ feature }) => feature ?? []), slideId);
      sync.discard();
    };
    const text = `${plural(sync.unsaved, "annotation")} of an earlier slide could not be saved: ${problem.detail}.`;
    notices.show(text, "warn", slideId, { label: "Export instead", run });
  }

  private reportConflict({ copied, notDeleted }: Conflict): void {
    const sentences = [
      `Somebody else changed ${plural(copied + notDeleted, "annotation")} at the same time.`,
      copied > 0 && "Both versions are kept: yours is named “conflicting copy”.",
      notDeleted > 0 && "What they changed was not deleted.",
    ];
    notices.keep(sentences.filter(Boolean).join(" "), "conflict");
  }
}
