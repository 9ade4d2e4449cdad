// A compared slide. It follows its own replicas, so it fails over like the open slide.

import type { Problem } from "../../api/problem.ts";
import { h, setText, setVisible } from "../../dom.ts";
import { OpenMaterial } from "../../live/open_material.ts";
import { EMPTY, Store } from "../../live/store.ts";
import type { ViewerDeps } from "../deps.ts";
import { createScaleBar } from "../scale_bar.ts";
import { SlideViewer } from "../slide_viewer.ts";
import type { Alignment } from "./alignment.ts";

export class Pane {
  readonly element = h("div", { class: "slide-pane compared" });
  readonly viewer: SlideViewer;
  readonly open: OpenMaterial;
  /** Undefined until the slide has opened, unless the address states it. */
  alignment: Alignment | undefined;
  /** In percent, while it lies over the open slide. */
  opacity = 50;
  private readonly store = new Store({ ...EMPTY });
  private closed = false;

  constructor(
    readonly id: string,
    { api, health, layout }: ViewerDeps,
    onNamed: () => void,
  ) {
    const canvas = h("div", { class: "canvas" });
    const title = h("h2", { class: "slide-title glass" }, this.name);
    const message = h("p", { class: "pane-message", role: "status" });
    this.element.append(canvas);
    layout.panes.append(this.element);
    this.viewer = new SlideViewer(canvas);
    this.element.append(createScaleBar(this.viewer), message, title);
    layout.track(this.viewer);
    this.open = new OpenMaterial(api, this.store, health);
    this.store.watch(["slide"], ({ slide }) => slide && this.viewer.show(slide, this.open.source, undefined));
    this.store.watch(["material", "slide", "problem"], ({ slide, problem }) => {
      if (this.closed) return;
      // The slide was deleted, or the user may no longer see it.
      if (problem && this.viewer.slide) this.viewer.close();
      setVisible(message, !slide || problem !== undefined);
      setText(message, problem ? explain(problem) : "Opening …");
      this.viewer.retryMissing();
      if (title.textContent === this.name) return;
      setText(title, this.name);
      onNamed();
    });
    this.open.open(id);
  }

  get name(): string {
    return this.store.state.material?.name ?? this.id;
  }

  close(): void {
    this.closed = true;
    this.open.close();
    this.viewer.destroy();
    this.element.remove();
  }
}

function explain({ status, title, detail, remedy }: Problem): string {
  if (status === 403) return "You may not see this slide. Ask the person who uploaded it.";
  if (status === 404 || status === 410) return "This slide does not exist any more, or the link is incomplete.";
  return `${title}: ${detail}. ${remedy}`;
}
