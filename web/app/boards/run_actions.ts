// Buttons to pause, resume, cancel or repeat a run, depending on its state.

import type { Run } from "../api/analysis_types.ts";
import { h, setVisible } from "../dom.ts";
import { type IconName, icon } from "../icons.ts";
import type { RunAction, Runs } from "../live/runs.ts";
import type { Notices } from "../panels/notices.ts";
import { pipelineTitle, allowedActions } from "../panels/run_format.ts";

const BUTTONS: [RunAction | "again", IconName, string][] = [
  ["pause", "pause", "Pause"],
  ["resume", "play", "Resume"],
  ["cancel", "close", "Cancel"],
  ["again", "again", "Run again"],
];

export class RunActions {
  readonly element = h("div", { class: "actions" });
  private readonly buttons: [RunAction | "again", HTMLButtonElement][];
  private run: Run | undefined;

  constructor(
    private readonly runs: Runs,
    private readonly notices: Notices,
    showLabels: boolean,
  ) {
    this.buttons = BUTTONS.map(([action, shape, label]) => {
      const props = {
        type: "button",
        class: showLabels ? "button" : "tool",
        title: label,
        "data-act": action,
        onclick: () => void this.perform(action),
      };
      return [action, h("button", props, icon(shape), showLabels && label)];
    });
    this.element.append(...this.buttons.map(([, button]) => button));
  }

  update(run: Run): void {
    this.run = run;
    const allowed = allowedActions(run.state);
    for (const [action, button] of this.buttons) {
      setVisible(button, allowed.includes(action));
      const label = `${button.title}: ${pipelineTitle(run.pipeline)}`;
      if (button.getAttribute("aria-label") !== label) button.setAttribute("aria-label", label);
    }
  }

  private async perform(action: RunAction | "again"): Promise<void> {
    const { run } = this;
    if (!run) return;
    try {
      if (action === "again") await this.runs.rerun(run);
      else await this.runs.perform(run.id, action);
    } catch (thrown) {
      this.notices.showError(thrown);
    }
  }
}
