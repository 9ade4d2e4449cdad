// Creates panes, and knows which of them the tools act on.

import { signal } from "@preact/signals";
import { render } from "preact";
import type { OpenMaterial } from "../../live/open_material.ts";
import { openMaterial } from "../../services.ts";
import type { Child } from "../../ui/controls.tsx";
import { Pane } from "./pane.tsx";

export class PaneGroup {
  /** Shows the slide of the address. */
  readonly main: Pane;
  private readonly used = signal<Pane | undefined>(undefined);

  /** Both elements must be in the document, because OpenSeadragon measures them. */
  constructor(
    readonly element: HTMLElement,
    navigator: HTMLElement,
    private readonly controlsOf: (pane: Pane) => Child,
  ) {
    this.main = this.createPane(openMaterial, navigator);
    element.after(navigator); // Back out of OpenSeadragon's controls.
    this.main.viewer.refitOnResize();
  }

  createPane(open: OpenMaterial, navigator?: HTMLElement): Pane {
    const pane = new Pane(this.element, open, navigator);
    for (const event of ["focusin", "pointerdown", "wheel"]) {
      pane.element.addEventListener(event, () => this.activate(pane), { capture: true, passive: true });
    }
    // The layout may still be under construction.
    queueMicrotask(() => pane.element.isConnected && render(this.controlsOf(pane), pane.controls));
    return pane;
  }

  /** The pane that was used last. */
  get active(): Pane {
    return this.used.value ?? this.main;
  }

  /** The drawing tool comes along. */
  activate(pane: Pane): void {
    const { editor } = this.active;
    if (pane === this.active) return;
    if (editor.tool !== "select") {
      pane.editor.setTool(editor.tool);
      editor.setTool("select");
    }
    this.used.value = pane;
  }
}
