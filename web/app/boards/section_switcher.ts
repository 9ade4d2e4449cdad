// The console's sections other than the slides: files, analyses and management. The active board fills the page below
// the top bar.

import { BOARDS, type Board } from "../router.ts";
import { isFinal } from "../api/analysis_types.ts";
import { h, setCurrent, setVisible, setText } from "../dom.ts";
import { ManageBoard } from "../manage/manage_board.ts";
import { BatchesBoard } from "./batches_board.ts";
import type { BoardDeps } from "./deps.ts";
import { FilesBoard } from "./files_board.ts";
import type { FilterBar } from "./filter_bar.ts";
import { PipelinesBoard } from "./pipelines_board.ts";
import { RunsBoard } from "./runs_board.ts";
import { SchedulesBoard } from "./schedules_board.ts";

const TITLES: Record<Board, string> = {
  spaces: "Files",
  runs: "Runs",
  pipelines: "Pipelines",
  batches: "Batches",
  schedules: "Schedules",
  manage: "Manage",
};

/** The parts of the Analyses section. */
const ANALYSES: readonly Board[] = ["runs", "batches", "pipelines", "schedules"];

export class Boards {
  readonly element: HTMLElement;
  /** The navigation links. */
  readonly links: HTMLElement;
  private readonly boards: Record<Board, { element: HTMLElement; filter?: FilterBar }>;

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
      manage: new ManageBoard(deps),
    };
    const boards = BOARDS.map((board) => this.boards[board].element);
    this.element = h("main", { class: "boards board-column", hidden: true }, this.createAnalysisLinks(), ...boards);
    this.links = this.createLinks();
    deps.store.watch(["route", "access"], ({ route, access }) => {
      // The login form is in the viewer area, so do not cover it.
      setVisible(this.element, route.board !== undefined && access !== "none");
      for (const board of BOARDS) setVisible(this.boards[board].element, board === route.board);
      if (route.board !== undefined) document.title = `${TITLES[route.board]} · Microtome`;
    });
  }

  /** Returns false if no board is open. */
  focusSearch(): boolean {
    const { board } = this.deps.store.state.route;
    if (board !== undefined) this.boards[board].filter?.focus();
    return board !== undefined;
  }

  private createAnalysisLinks(): HTMLElement {
    const links = ANALYSES.map((board) => h("a", { href: `/${board}` }, TITLES[board]));
    const element = h("nav", { class: "parts", "aria-label": "Analyses" }, ...links);
    this.deps.store.watch(["route"], ({ route }) => {
      setVisible(element, ANALYSES.some((board) => board === route.board));
      links.forEach((link, index) => setCurrent(link, ANALYSES[index] === route.board));
    });
    return element;
  }

  private createLinks(): HTMLElement {
    const active = h("span", { class: "count" });
    const sections = new Map<HTMLElement, readonly (Board | undefined)[]>([
      [h("a", { href: "/" }, "Slides"), [undefined]],
      [h("a", { href: "/spaces" }, "Files"), ["spaces"]],
      [h("a", { href: "/runs" }, "Analyses", active), ANALYSES],
      [h("a", { href: "/manage" }, "Manage"), ["manage"]],
    ]);
    this.deps.store.watch(["route", "runs"], ({ route, runs = [] }) => {
      for (const [link, boards] of sections) setCurrent(link, boards.includes(route.board));
      const count = runs.filter((run) => !isFinal(run.state)).length;
      setText(active, String(count));
      active.title = `${count} in progress`;
      setVisible(active, count > 0);
    });
    return h("nav", { class: "sections", "aria-label": "Sections" }, ...sections.keys());
  }
}
