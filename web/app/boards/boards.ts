// The console's sections other than the slides: files, runs, pipelines, batches and schedules. The active board fills
// the page below the top bar.

import { BOARDS, type Board } from "../address.ts";
import type { Api } from "../api/api.ts";
import { type Run, isFinal } from "../api/work.ts";
import { h, setShown, setText } from "../dom.ts";
import type { Preset } from "../forms/submit_dialog.ts";
import type { Batches } from "../live/batches.ts";
import type { Downloads } from "../live/downloads.ts";
import type { Leaflets } from "../live/leaflets.ts";
import type { Names } from "../live/names.ts";
import type { Pipelines } from "../live/pipelines.ts";
import type { Runs } from "../live/runs.ts";
import type { State, Store } from "../live/store.ts";
import type { Notices } from "../panels/notices.ts";
import { wantsLogin } from "../panels/problem_card.ts";
import { BatchesBoard } from "./batches_board.ts";
import { FilesBoard } from "./files_board.ts";
import type { FilterBar } from "./filter_bar.ts";
import { PipelinesBoard } from "./pipelines_board.ts";
import { RunsBoard } from "./runs_board.ts";
import { SchedulesBoard } from "./schedules_board.ts";

/** Services shared by all boards. */
export interface BoardParts {
  api: Api;
  store: Store<State>;
  runs: Runs;
  batches: Batches;
  pipelines: Pipelines;
  names: Names;
  downloads: Downloads;
  leaflets: Leaflets;
  notices: Notices;
  go: (path: string) => void;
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

  constructor(private readonly parts: BoardParts) {
    const runs = new RunsBoard(parts);
    const showRuns = (text: string): void => {
      runs.filter.look(text);
      parts.go("/runs");
    };
    this.boards = {
      spaces: new FilesBoard(parts),
      runs,
      pipelines: new PipelinesBoard(parts),
      batches: new BatchesBoard(parts, showRuns),
      schedules: new SchedulesBoard(parts),
    };
    this.element = h("div", { class: "boards", hidden: true }, ...BOARDS.map((board) => this.boards[board].element));
    this.links = this.createLinks();
    parts.store.watch(["place", "offline"], ({ place, offline }) => {
      // The login form is in the viewer area, so do not cover it.
      setShown(this.element, place.board !== undefined && !wantsLogin(offline));
      for (const board of BOARDS) setShown(this.boards[board].element, board === place.board);
      if (place.board !== undefined) document.title = `${TITLES[place.board]} · Microtome`;
    });
  }

  /** Returns false if no board is open. */
  focusSearch(): boolean {
    const { board } = this.parts.store.state.place;
    if (board !== undefined) this.boards[board].filter.focus();
    return board !== undefined;
  }

  private createLinks(): HTMLElement {
    const active = h("span", { class: "count" });
    const slides = h("a", { href: "/" }, "Slides");
    const links = BOARDS.map((board) => h("a", { href: `/${board}` }, TITLES[board], board === "runs" && active));
    this.parts.store.watch(["place", "runs"], ({ place, runs = [] }) => {
      const all: [HTMLElement, Board | undefined][] = [
        [slides, undefined],
        ...BOARDS.map((board, index): [HTMLElement, Board] => [links[index] ?? slides, board]),
      ];
      for (const [link, board] of all) {
        if (board === place.board) link.setAttribute("aria-current", "page");
        else link.removeAttribute("aria-current");
      }
      const count = runs.filter((run) => !isFinal(run.state)).length;
      setText(active, String(count));
      active.title = `${count} in progress`;
      setShown(active, count > 0);
    });
    return h("nav", { class: "places", "aria-label": "Sections" }, slides, ...links);
  }
}
