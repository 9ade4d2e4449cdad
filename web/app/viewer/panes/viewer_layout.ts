// The panes on the screen, with their comparison and the task at hand.

import type { Child } from "../../ui/controls.tsx";
import { type Tool, TOOLS } from "../annotations/drawing_tools.ts";
import { PointAligner, type Task } from "./align_actions.ts";
import { Comparison } from "./comparison.ts";
import { followAddress } from "./open_slide.ts";
import type { Pane } from "./pane.tsx";
import { PaneGroup } from "./pane_group.ts";

export class ViewerLayout extends PaneGroup {
  readonly comparison: Comparison;
  readonly aligner: PointAligner;

  constructor(element: HTMLElement, navigator: HTMLElement, controlsOf: (pane: Pane) => Child) {
    super(element, navigator, controlsOf);
    this.comparison = new Comparison(this);
    this.aligner = new PointAligner(this.comparison, this.main);
    followAddress(this.main, this.comparison);
  }

  get panes(): Pane[] {
    return [this.main, ...this.comparison.panes];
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

export interface PaneProps {
  pane: Pane;
  layout: ViewerLayout;
}
