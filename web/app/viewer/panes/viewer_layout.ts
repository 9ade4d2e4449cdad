// The panes on the screen, and which of them the tools act on.

import { signal } from "@preact/signals";
import { openMaterial } from "../../services.ts";
import { type Tool, TOOLS } from "../annotations/drawing_tools.ts";
import { PointAligner } from "./align_actions.ts";
import { Comparison } from "./comparison.ts";
import { followAddress } from "./open_slide.ts";
import { Pane } from "./pane.tsx";

/** Something that the user does on the slide in several steps, such as drawing or aligning. */
export interface Task {
  instruction: string;
  stop: () => void;
}

export class ViewerLayout {
  /** Shows the slide of the address. */
  readonly main: Pane;
  readonly comparison: Comparison;
  readonly aligner: PointAligner;
  private readonly used = signal<Pane | undefined>(undefined);

  /** Both elements must be in the document, because OpenSeadragon measures them. */
  constructor(readonly element: HTMLElement, navigator: HTMLElement) {
    this.main = new Pane(this, openMaterial, navigator);
    element.after(navigator); // Back out of OpenSeadragon's controls.
    this.main.viewer.refitOnResize();
    this.comparison = new Comparison(this);
    this.aligner = new PointAligner(this.comparison, this.main);
    followAddress(this.main, this.comparison);
  }

  get panes(): Pane[] {
    return [this.main, ...this.comparison.panes];
  }

  /** The pane that was used last. */
  get active(): Pane {
    return this.used.value ?? this.main;
  }

  /** The drawing tool comes along. */
  activate(pane: Pane): void {
    const { editor } = this.active;
    if (pane === this.active) return;
    if (editor.tool !== "select") for (const [to, tool] of [[pane.editor, editor.tool], [editor, "select"]] as const) to.setTool(tool);
    this.used.value = pane;
  }

  chooseTool(tool: Tool): void {
    this.aligner.stop();
    this.active.editor.setTool(tool);
    this.active.viewer.focus();
  }

  get task(): Task | undefined {
    const { tool } = this.active.editor;
    return this.aligner.task.value ?? (tool === "select" ? undefined : { instruction: TOOLS[tool].instruction, stop: () => this.chooseTool("select") });
  }

  toggleFullscreen(): void {
    void (document.fullscreenElement ? document.exitFullscreen() : this.element.closest(".stage")?.requestFullscreen());
  }
}
