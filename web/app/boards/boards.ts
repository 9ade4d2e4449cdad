// The console's sections other than the slides: files, runs, pipelines, batches and schedules. The active board fills
// the page below the top bar.

import { BOARDS, type Board } from "../router.ts";
import type { Api } from "../api/api.ts";
import { type Run, isFinal } from "../api/analysis_types.ts";
import { h, setVisible, setText } from "../dom.ts";
import type { Preset } from "../forms/submit_dialog.ts";
import type { Batches } from "../live/batches.ts";
import type { Downloads } from "../live/downloads.ts";
import type { PackageAssets } from "../live/package_assets.ts";
import type { MaterialNames } from "../live/material_names.ts";
import type { Pipelines } from "../live/pipelines.ts";
import type { Runs } from "../live/runs.ts";
import type { State, Store } from "../live/store.ts";
import type { Notices } from "../panels/notices.ts";
import { requiresLogin } from "../panels/problem_card.ts";
import { BatchesBoard } from "./batches_board.ts";
import { FilesBoard } from "./files_board.ts";
import type { FilterBar } from "./filter_bar.ts";
import { PipelinesBoard } from "./pipelines_board.ts";
import { RunsBoard } from "./runs_board.ts";
import { SchedulesBoard } from "./schedules_board.ts";

/** Services shared by all boards. */
export interface BoardDeps {
  api: Api;
  store: Store<State>;
  runs: Runs;
  batches: Batches;
  pipelines: Pipelines;
  names: MaterialNames;
  downloads: Downloads;
  packageAssets: PackageAssets;
  notices: Notices;
  navigate: (path: string) => void;
  /** Opens the submit dialog. */
  submit: (preset: Preset) => void;
  /** Opens the run's slide with its overlays. */
  showOnSlide: (run: Run) => void;
}

const TITLES: Record<Board, string> = {
  spaces: "Files",
  runs: "Runs",
  pipelines: "Pipelines",
  batches: "Batches",
  schedules: "Schedules",
};

export class Boards {
  readonly element: HTMLElement;
  /** The navigation links. */
  readonly links: HTMLElement;
  private readonly boards: Record<Board, { element: HTMLElement; filter: FilterBar }>;

  constructor(private readonly deps: BoardDeps) {
    const runs = new RunsBoard(deps);
    const showRuns = (text: string): void => {
      runs.filter.searchFor(text);
      deps.navigate("/runs");
    };
    this.boards = {
      spaces: new FilesBoard(deps),
      runs,
      pipelines: new PipelinesBoard(deps),
      batches: new BatchesBoard(deps, showRuns),
      schedules: new SchedulesBoard(deps),
    };
    this.element = h("div", { class: "boards", hidden: true }, ...BOARDS.map((board) => this.boards[board].element));
    this.links = this.createLinks();
    deps.store.watch(["route", "offline"], ({ route, offline }) => {
      // The login form is in the viewer area, so do not cover it.
      setVisible(this.element, route.board !== undefined && !requiresLogin(offline));
      for (const board of BOARDS) setVisible(this.boards[board].element, board === route.board);
      if (route.board !== undefined) document.title = `${TITLES[route.board]} · Microtome`;
    });
  }

  /** Returns false if no board is open. */
  focusSearch(): boolean {
    const { board } = this.deps.store.state.route;
    if (board !== undefined) this.boards[board].filter.focus();
    return board !== undefined;
  }

  private createLinks(): HTMLElement {
    const active = h("span", { class: "count" });
    const slides = h("a", { href: "/" }, "Slides");
    const links = BOARDS.map((board) => h("a", { href: `/${board}` }, TITLES[board], board === "runs" && active));
    this.deps.store.watch(["route", "runs"], ({ route, runs = [] }) => {
      const all: [HTMLElement, Board | undefined][] = [
        [slides, undefined],
        ...BOARDS.map((board, index): [HTMLElement, Board] => [links[index] ?? slides, board]),
      ];
      for (const [link, board] of all) {
        if (board === route.board) link.setAttribute("aria-current", "page");
        else link.removeAttribute("aria-current");
      }
      const count = runs.filter((run) => !isFinal(run.state)).length;
      setText(active, String(count));
      active.title = `${count} in progress`;
      setVisible(active, count > 0);
    });
    return h("nav", { class: "sections", "aria-label": "Sections" }, slides, ...links);
  }
}
