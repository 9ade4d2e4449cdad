// Tracks the replicas and slide properties of the open material.

import type { Api } from "../api/api.ts";
import { startRestore } from "../api/archive.ts";
import { guestBase, guestMaterial } from "../api/guest_slides.ts";
import { MaterialTokens, NO_AUTH, type TokenProvider } from "../api/material_tokens.ts";
import { asProblem, Problem } from "../api/problem.ts";
import type { Material, SlideInfo } from "../api/types.ts";
import { holdersOf } from "../api/sources.ts";
import { MaterialSource } from "../pixels/material_reader.ts";
import { checkPyramid } from "../pixels/pyramid.ts";
import type { NodeHealth } from "../pixels/replicas.ts";
import { type Poll, poll } from "./poll.ts";
import type { State, Store } from "./store.ts";
import { correctedSize } from "../pixels/corrected_size.ts";

const OPENING_EVERY_MS = 500;
const OPEN_EVERY_MS = 1_500;

const DELETED = new Problem(
  410,
  "deleted",
  "This slide has been deleted",
  "It was deleted, or it expired, while you had it open.",
  "If you still need it, look in the trash, or ask the person who uploaded it.",
);

interface PreparedSlide {
  material: Material;
  slide: SlideInfo;
  source: MaterialSource;
}

export class OpenMaterial {
  source: MaterialSource;
  private prepared: PreparedSlide | undefined;
  private poll: Poll | undefined;
  private abort = new AbortController();
  private wasOnNodes = false;
  /** Index among the images of the file. */
  private image = 0;
  /** Whether the open material has shown a corrected size. Only then does its absence mean that there is none. */
  private hadCorrection = false;

  constructor(
    private readonly api: Api,
    readonly store: Store<State>,
    private readonly health: NodeHealth,
    private readonly tokens = new MaterialTokens(api),
    private readonly isGuest = false,
  ) {
    this.source = new MaterialSource(health);
  }

  open(id: string, image = 0): void {
    this.close();
    this.image = image;
    this.wasOnNodes = false;
    this.hadCorrection = false;
    const { abort } = this;
    const known = this.store.state.materials?.find((material) => material.id === id);
    const tokenProvider = this.isGuest ? NO_AUTH : this.tokens.of(id);
    this.source = new MaterialSource(this.health, tokenProvider);
    void tokenProvider.credentials(); // Beside the request for the material, which saves a round trip.
    this.store.patch({ openId: id, material: known });
    if (this.prepared?.material.id === id && image === 0) this.showPrepared(this.prepared, abort.signal);
    const everyMs = (): number => (this.store.state.slide ? OPEN_EVERY_MS : OPENING_EVERY_MS);
    this.poll = poll(() => this.refresh(id, tokenProvider, abort.signal), everyMs);
  }

  /** Gets a slide ready that will probably be opened next. It is dropped when `signal` aborts. */
  async prepare(material: Material, signal: AbortSignal): Promise<PreparedSlide | undefined> {
    const source = new MaterialSource(this.health, this.tokens.of(material.id));
    source.update(holdersOf(material));
    const slide = await source.json<SlideInfo>(`/v1/materials/${material.id}/slide?holes=true`, signal);
    if (signal.aborted || checkPyramid(slide)) return undefined;
    this.prepared = { material, slide, source };
    signal.addEventListener("abort", () => (this.prepared = undefined));
    return this.prepared;
  }

  /** The first refresh closes or corrects it, if it has changed since. */
  private showPrepared({ material, slide, source }: PreparedSlide, signal: AbortSignal): void {
    this.source = source;
    source.beginViewing(signal);
    this.hadCorrection = correctedSize(material) !== undefined;
    // Watchers first have to see the last slide close.
    queueMicrotask(() => {
      if (!signal.aborted) this.store.patch({ material, slide });
    });
  }

  close(): void {
    this.poll?.stop();
    this.abort.abort();
    this.abort = new AbortController();
    this.store.patch({ openId: undefined, material: undefined, slide: undefined, problem: undefined });
  }

  showImage(image: number): void {
    if (image === this.image) return;
    this.image = image;
    this.store.patch({ slide: undefined, problem: undefined });
    this.refreshNow();
  }

  /** Refreshes the replicas immediately, after one has failed. */
  refreshNow(): void {
    this.poll?.now();
  }

  private async refresh(id: string, tokenProvider: TokenProvider, signal: AbortSignal): Promise<void> {
    let material: Material;
    try {
      material = this.isGuest ? guestMaterial(this.api, id) : await this.api.get<Material>(`/v1/materials/${id}`);
    } catch (thrown) {
      if (!signal.aborted) this.showFailure(asProblem(thrown, this.api.server));
      return;
    }
    if (signal.aborted) return;
    if (material.state === "deleting") return this.showFailure(DELETED);
    await tokenProvider.credentials(); // Links need the token to be cached.
    if (signal.aborted) return;
    this.source.update(holdersOf(material));
    // Access may have been granted since the last attempt.
    this.store.patch({ material, ...(this.store.state.material === undefined && { problem: undefined }) });
    if (material.state === "archived") return this.restore(material);
    this.wasOnNodes = true;
    const { slide, problem } = this.store.state;
    const size = correctedSize(material);
    this.hadCorrection ||= size !== undefined;
    const isOutdated = this.hadCorrection && slide?.corrected_mpp !== size;
    if ((slide !== undefined && !isOutdated) || (problem !== undefined && !problem.retryable)) return;
    // Nothing can be loaded during the upload. Clear any earlier error, which would hide the progress.
    if (holdersOf(material).some((replica) => replica.state === "verified")) await this.load(material, signal);
    else this.store.patch({ problem: undefined });
  }

  /** Opening restores a file. One that is archived while it is open stays there, or a forgotten tab would undo that. */
  private async restore({ id, archive }: Material): Promise<void> {
    this.store.patch({ slide: undefined, problem: undefined });
    if (archive?.state === "archived" && !this.wasOnNodes) await startRestore(this.api, id);
  }

  private showFailure(problem: Problem): void {
    const { material, slide, problem: previous } = this.store.state;
    if (problem.needsLogin) return; // The session renews the token or shows the login form.
    if (problem.retryable) {
      // Keep showing the file during a coordinator outage, because the nodes still serve it.
      if (!slide && (previous?.retryable ?? true)) this.store.patch({ problem });
      return;
    }
    const deleted = [404, 410].includes(problem.status) && (material !== undefined || previous === DELETED);
    this.store.patch({ problem: deleted ? DELETED : problem, material: undefined, slide: undefined });
  }

  private async load({ id, name }: Material, signal: AbortSignal): Promise<void> {
    const { image } = this;
    const isWanted = (): boolean => !signal.aborted && image === this.image;
    try {
      const base = this.isGuest ? guestBase({ id, name }) : `/v1/materials/${id}`;
      const slide = await this.source.json<SlideInfo>(`${base}/slide?holes=true${image ? `&image=${image}` : ""}`, signal);
      const shown = this.store.state.slide;
      // The node has not heard of the correction yet.
      if (shown && shown.corrected_mpp === slide.corrected_mpp) return;
      const problem = checkPyramid(slide);
      if (isWanted()) this.store.patch(problem ? { problem } : { slide, problem: undefined });
    } catch (thrown) {
      if (isWanted() && !this.store.state.slide) this.store.patch({ problem: asProblem(thrown, "the node") });
    }
  }
}
