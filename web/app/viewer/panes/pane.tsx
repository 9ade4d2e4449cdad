// One slide on the screen, with its own replicas, annotations and overlays. A comparison has several.

import { signal } from "@preact/signals";
import { render } from "preact";
import type { Material, SlideInfo } from "../../api/types.ts";
import type { OpenMaterial } from "../../live/open_material.ts";
import type { Point } from "../../shapes/point.ts";
import { whenChanged } from "../../signals.ts";
import { fileName } from "../../ui/privacy.ts";
import { AnnotationEditor } from "../annotations/editor.ts";
import { FileImport } from "../annotations/import_file.ts";
import { AnnotationLayer } from "../annotations/layer.ts";
import { AnnotationModel } from "../annotations/model.ts";
import { OriginChoice } from "../annotations/origin_choice.tsx";
import { AnnotationStorage } from "../annotations/sync_scheduler.ts";
import type { Alignment } from "../compare/alignment.ts";
import { Hatching } from "../slide/hatching.ts";
import { Overlays } from "../overlays/overlays.ts";
import { markWhenSeen, noteDamage } from "../slide/seen.ts";
import { SlideViewer } from "../slide/slide_viewer.ts";
import { Trail } from "../slide/trail.ts";
import { viewWarning } from "../slide/view_state.ts";

const DESCRIBE_AFTER_MS_MAX = 600;

export class Pane {
  readonly element = Object.assign(document.createElement("div"), { className: "slide-pane" });
  readonly viewer: SlideViewer;
  readonly editor: AnnotationEditor;
  readonly storage: AnnotationStorage;
  readonly origins: OriginChoice;
  readonly importer: FileImport;
  readonly overlays: Overlays;
  readonly hatching: Hatching;
  /** Set while the view is not sharp. */
  readonly warning = signal<string | undefined>(undefined);
  /** Set once the viewer has opened it. */
  readonly slide = signal<SlideInfo | undefined>(undefined);
  /** Follows `slide` once it is sharp. The panels and their pictures would delay the tiles. */
  readonly described = signal<SlideInfo | undefined>(undefined);
  /** The points picked so far for an alignment. */
  readonly landmarks = signal<Point[]>([]);
  /** Of a compared slide. Undefined until it has opened, unless the address states it. */
  alignment: Alignment | undefined;
  /** In percent, while it lies over the open slide. */
  opacity = 50;
  /** Takes what is shown over the slide. */
  readonly controls = document.createElement("div");

  /** Only the pane of the address has a `navigator`. */
  constructor(parent: HTMLElement, readonly open: OpenMaterial, navigator?: HTMLElement) {
    const canvas = Object.assign(document.createElement("div"), { className: "canvas" });
    parent.appendChild(this.element).append(canvas, this.controls);
    const [viewer, model] = [(this.viewer = new SlideViewer(canvas, navigator)), new AnnotationModel()];
    this.storage = new AnnotationStorage(model);
    this.editor = new AnnotationEditor(model, viewer);
    new AnnotationLayer(this.editor, viewer);
    this.hatching = new Hatching(viewer);
    this.origins = new OriginChoice(viewer);
    this.importer = new FileImport(model, this.storage, this.origins, viewer);
    this.overlays = new Overlays(viewer);
    viewer.gestures.add(this.editor);
    whenChanged(viewer.gestures.clicked, (at) => {
      if (at && viewer.gestures.handler === this.editor && this.editor.tool === "select") this.overlays.chooseShapes(at);
    });
    const describe = (): void => void (this.described.value = viewer.slide);
    whenChanged(viewer.slideRevision, () => {
      // Stored annotations belong to the first image of a file.
      this.storage.open(viewer.slide?.image ? undefined : viewer.slide?.id);
      this.editor.setTool("select");
      this.slide.value = viewer.slide;
      setTimeout(describe, DESCRIBE_AFTER_MS_MAX);
    });
    whenChanged(viewer.revision, () => this.described.peek() !== viewer.slide && viewer.state.isSettled && setTimeout(describe));
    whenChanged(viewer.revision, () => {
      if (this.element.dataset["view"] !== viewer.state.name) this.element.dataset["view"] = viewer.state.name;
      this.warning.value = viewer.slide && viewWarning(viewer.state);
      noteDamage(viewer);
    });
    markWhenSeen(viewer);
    new Trail(viewer, navigator);
    // Replicas may have moved, so failed tiles may be available now.
    open.store.watch(["material"], () => viewer.slide && viewer.retryMissing());
  }

  get id(): string {
    return this.open.store.state.openId ?? "";
  }

  get material(): Material | undefined {
    return this.open.store.state.material;
  }

  get name(): string {
    return fileName(this.material ?? { id: this.id, name: this.id });
  }

  close(): void {
    render(null, this.controls);
    this.open.close();
    this.viewer.destroy();
    this.storage.close();
    this.element.remove();
  }
}
