// Buttons to pause, resume, cancel or repeat a run, depending on its state.

import type { Run } from "../api/work.ts";
import { h, setShown } from "../dom.ts";
import { type IconName, icon } from "../icons.ts";
import type { RunAct, Runs } from "../live/runs.ts";
import type { Notices } from "../panels/notices.ts";
import { pipelineTitle, runActs } from "../panels/run_words.ts";

const BUTTONS: [RunAct | "again", IconName, string][] = [
  ["pause", "pause", "Pause"],
  ["resume", "play", "Resume"],
  ["cancel", "close", "Cancel"],
  ["again", "again", "Run again"],
];

export class RunActs {
  readonly element = h("div", { class: "acts" });
  private readonly buttons: [RunAct | "again", HTMLButtonElement][];
  private run: Run | undefined;

  constructor(
    private readonly runs: Runs,
    private readonly notices: Notices,
    spelled: boolean,
  ) {
    this.buttons = BUTTONS.map(([act, shape, label]) => {
      const props = {
        type: "button",
        class: spelled ? "button" : "tool",
        title: label,
        "data-act": act,
        onclick: () => void this.do(act),
      };
      return [act, h("button", props, icon(shape), spelled && label)];
    });
    this.element.append(...this.buttons.map(([, button]) => button));
  }

  update(run: Run): void {
    this.run = run;
    const allowed = runActs(run.state);
    for (const [act, button] of this.buttons) {
      setShown(button, allowed.includes(act));
      const label = `${button.title}: ${pipelineTitle(run.pipeline)}`;
      if (button.getAttribute("aria-label") !== label) button.setAttribute("aria-label", label);
    }
  }

  private async do(act: RunAct | "again"): Promise<void> {
    const { run } = this;
    if (!run) return;
    try {
      if (act === "again") await this.runs.again(run);
      else await this.runs.act(run.id, act);
    } catch (thrown) {
      this.notices.refuse(thrown);
    }
  }
}
