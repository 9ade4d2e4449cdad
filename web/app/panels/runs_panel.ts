// Starts analyses of the open slide, and shows their progress and overlays.

import { type Output, type Run, isFinal } from "../api/analysis_types.ts";
import { KeyedList, h, renderIfChanged, setVisible, setText } from "../dom.ts";
import { duration } from "../format.ts";
import { icon } from "../icons.ts";
import type { Runs } from "../live/runs.ts";
import { runsOnOpenMaterial } from "../live/runs.ts";
import type { State, Store } from "../live/store.ts";
import { headline, resultTitle } from "./run_result_format.ts";
import { showBar } from "./material_card.ts";
import type { Notices } from "./notices.ts";
import type { Overlays } from "./overlays.ts";
import { outcomeText, pipelineTitle, runProgress, stateLabel } from "./run_format.ts";
import { isAdministrator } from "../live/identity.ts";

/** Used until the pipeline list has loaded. */
const BUILT_IN = ["tissue", "stain", "focus", "nuclei"];
/** Older runs are on the runs board. */
const SHOWN_MAX = 20;

export interface RunsPanelDeps {
  store: Store<State>;
  runs: Runs;
  overlays: Overlays;
  notices: Notices;
  /** Opens the submit dialog for the open slide. */
  startOther: () => void;
}

export function createRunsPanel(deps: RunsPanelDeps): HTMLElement {
  const { store, runs, overlays, notices } = deps;
  const starts = h("div", { class: "starts" });
  const other = h(
    "button",
    {
      type: "button",
      class: "button",
      title: "Other pipelines, parameters, several slides (A)",
      onclick: deps.startOther,
    },
    "Other …",
  );
  const rows = h("div", { class: "runs", "aria-live": "polite" });
  const list = new KeyedList<Run, RunRow>(
    rows,
    (run) => run.id,
    (run) => new RunRow(run, deps),
  );
  const element = h("section", { class: "panel analysis-panel", "aria-label": "Analysis" }, h("h2", {}, "Analysis"), starts, rows);

  const start = async (pipeline: string, button: HTMLButtonElement): Promise<void> => {
    const { openId } = store.state;
    if (openId === undefined) return;
    button.disabled = true;
    await runs.start({ pipeline, inputs: [openId], parameters: {} }).catch((thrown: unknown) => notices.showError(thrown));
    button.disabled = false;
  };
  store.watch(["pipelines"], ({ pipelines }) => {
    const builtIn = pipelines?.filter((pipeline) => pipeline.built_in) ?? BUILT_IN.map((name) => ({ name, description: "" }));
    renderIfChanged(
      starts,
      builtIn.map(({ name }) => name),
      () => {
        const buttons = builtIn.map(({ name, description }) => {
          const button: HTMLButtonElement = h(
            "button",
            {
              type: "button",
              class: "button",
              "data-run": name,
              title: description,
              onclick: () => void start(name, button),
            },
            pipelineTitle(name),
          );
          return button;
        });
        return [...buttons, other];
      },
    );
  });

  const show = (): void => list.show(runsOnOpenMaterial(store.state).slice(0, SHOWN_MAX));
  // One subscription for all rows, so that removed rows leak no listeners.
  overlays.onChange(show);
  const ended = new Map<string, boolean>();
  store.watch(["runs", "slide", "nodes", "openId", "pipelines"], (state) => {
    // Analyses read the first image of a file.
    setVisible(element, state.slide !== undefined && !state.slide.image);
    show();
    for (const run of runsOnOpenMaterial(state)) {
      // Announce only runs that were seen in progress.
      if (ended.get(run.id) === false && run.state === "done" && overlays.outputsOf(run).length > 0) announceResult(run, deps);
      ended.set(run.id, isFinal(run.state));
    }
  });
  return element;
}

/**
 * Shows the overlay of a run submitted from this page. Other runs only get a notice, to avoid interrupting the user.
 */
function announceResult(run: Run, { runs, overlays, notices }: RunsPanelDeps): void {
  if (runs.submittedHere.has(run.id)) overlays.showOnly(run);
  else
    notices.show(`${resultTitle(run)} has finished.`, "plain", run.id, {
      label: "Show results",
      run: () => overlays.showOnly(run),
    });
}

class RunRow {
  readonly element: HTMLElement;
  private readonly title: HTMLAnchorElement;
  private readonly chip = h("span", { class: "chip" });
  private readonly bar = h("span", { class: "bar" }, h("span"));
  private readonly figure = h("strong", { class: "run-figure" });
  private readonly detail = h("p", { class: "muted" });
  private readonly overlays = h("span", { class: "run-overlays" });
  private readonly cancel = h(
    "button",
    { type: "button", class: "button", onclick: () => this.stop() },
    icon("close"),
    "Cancel",
  );
  private run: Run;

  constructor(
    run: Run,
    private readonly deps: RunsPanelDeps,
  ) {
    this.run = run;
    this.title = h("a", { class: "run-name", href: `/runs/${run.id}` });
    const head = h("div", { class: "run-head" }, this.title, this.chip);
    const foot = h("div", { class: "run-foot" }, this.figure, this.overlays, this.cancel);
    this.element = h("article", { class: "run" }, head, this.bar, foot, this.detail);
  }

  update(run: Run): void {
    this.run = run;
    const { nodes } = this.deps.store.state;
    const final = isFinal(run.state);
    const node = isAdministrator() ? (nodes.find((candidate) => candidate.id === run.node)?.name ?? run.node) : undefined;
    this.element.dataset["state"] = run.state;
    setText(this.title, resultTitle(run));
    this.title.title = `${run.id}: parameters, files, log`;
    const { tone, text } = stateLabel(run);
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
    showBar(this.bar, runProgress(run));
    setText(this.figure, run.state === "done" ? headline(run.result) : "");
    setText(this.detail, final ? outcomeText(run, node) : this.progressText(node));
    setVisible(this.cancel, !final);
    this.showOverlays();
  }

  private progressText(node: string | undefined): string {
    const { progress, reason } = this.run;
    const left = this.deps.runs.estimator?.secondsLeft(this.run, Date.now());
    return [progress.label || reason, left !== undefined && `${duration(left)} left`, node && `on ${node}`]
      .filter(Boolean)
      .join(" · ");
  }

  private showOverlays(): void {
    const { run } = this;
    const outputs = run.state === "done" ? this.deps.overlays.outputsOf(run) : [];
    const { overlays } = this.deps;
    const shown = outputs.map((output) => overlays.isShown(run, output));
    renderIfChanged(this.overlays, [outputs, shown], () =>
      outputs.map((output, index) => this.overlay(output, shown[index] === true)),
    );
  }

  private overlay(output: Output, shown: boolean): HTMLElement {
    const { overlays } = this.deps;
    const name = output.name.charAt(0).toUpperCase() + output.name.slice(1);
    const toggle = (): void => (shown ? overlays.hide(this.run, output) : overlays.show(this.run, output));
    const props = {
      type: "button",
      class: "button",
      "aria-pressed": String(shown),
      "data-overlay": output.name,
      onclick: toggle,
    };
    return h("button", props, icon("eye"), name);
  }

  private stop(): void {
    this.deps.runs.perform(this.run.id, "cancel").catch((thrown: unknown) => this.deps.notices.showError(thrown));
  }
}
