// Keyboard shortcut definitions.

import { BOARDS } from "./router.ts";
import type { State, Store } from "./live/store.ts";
import { runsOnOpenMaterial } from "./live/runs.ts";
import type { Sidebar } from "./library/sidebar.ts";
import type { Overlays } from "./panels/overlays.ts";
import { POWERS } from "./pixels/scale.ts";
import { type Shortcut, onKey } from "./viewer/shortcut_listener.ts";
import type { ViewerLayout } from "./viewer/viewer_layout.ts";
import { ZOOM_STEP } from "./viewer/toolbar.ts";

const PAN_FRACTION = 0.2;
/** With Shift, for placing points by keyboard. */
const FINE_PAN_FRACTION = 0.005;

const PANS: Record<string, [number, number]> = {
  ArrowLeft: [-1, 0],
  ArrowRight: [1, 0],
  ArrowUp: [0, -1],
  ArrowDown: [0, 1],
};

export interface ShortcutDeps {
  store: Store<State>;
  layout: ViewerLayout;
  list: Sidebar;
  overlays: Overlays;
  navigate: (path: string) => void;
  /** Opens the submit dialog for the open slide. */
  submit: () => void;
  /** Focuses the search of the current board or list. Returns false if a slide is open. */
  searchBoard: () => boolean;
  choose: () => void;
  copyLink: () => void;
  toggle: (part: "list" | "side") => void;
  help: () => void;
}

export function createShortcuts(deps: ShortcutDeps): Shortcut[] {
  const { layout } = deps;
  const { viewer } = layout;
  const nextBoard = (step: 1 | -1): void => {
    const paths = ["/", ...BOARDS.map((board) => `/${board}`)];
    const { board } = deps.store.state.route;
    const at = board === undefined ? 0 : BOARDS.indexOf(board) + 1;
    deps.navigate(paths.at((at + step) % paths.length) ?? "/");
  };
  return [
    {
      keys: "← ↑ → ↓",
      label: "Move; with Shift in small steps",
      matches: (event) => event.key in PANS && viewer.slide !== undefined,
      run: (event) => {
        const [across, down] = PANS[event.key] ?? [0, 0];
        const fraction = event.shiftKey ? FINE_PAN_FRACTION : PAN_FRACTION;
        layout.active.panBy(across * fraction, down * fraction);
      },
    },
    onKey("+", "Zoom in", ["+", "="], () => layout.active.zoomBy(ZOOM_STEP)),
    onKey("−", "Zoom out", ["-", "_"], () => layout.active.zoomBy(1 / ZOOM_STEP)),
    onKey("0", "Whole slide", ["0", "Home"], () => layout.active.home()),
    {
      keys: "1 … 6",
      label: POWERS.map((power) => `${power}×`).join(", "),
      matches: (event) => /^[1-9]$/.test(event.key),
      run: (event) => {
        const zoom = layout.active.steps[Number(event.key) - 1]?.zoom;
        if (zoom !== undefined) layout.active.zoomTo(zoom);
      },
    },
    onKey("R", "Rotate right", ["r"], () => layout.active.rotateBy(90)),
    onKey("Shift R", "Rotate left", ["R"], () => layout.active.rotateBy(-90)),
    onKey(", .", "Rotate by 5°", [",", "."], ({ key }) => layout.active.rotateBy(key === "," ? -5 : 5)),
    ...layout.shortcuts,
    onKey("A", "Start an analysis", ["a", "A"], deps.submit),
    onKey("M", "Show or hide analysis results", ["m", "M"], () => viewer.slide && deps.overlays.toggle(runsOnOpenMaterial(deps.store.state))),
    onKey("C", "Copy a link to this view", ["c", "C"], deps.copyLink),
    onKey("F", "Full screen", ["f", "F"], () => viewer.slide && deps.layout.toggleFullscreen()),
    onKey("[", "Previous slide of the case", ["["], () => deps.list.step(-1)),
    onKey("]", "Next slide of the case", ["]"], () => deps.list.step(1)),
    onKey("U", "Upload files", ["u", "U"], deps.choose),
    onKey("/", "Search", ["/"], () => deps.searchBoard() || deps.list.focusSearch()),
    onKey("B", "Next section", ["b"], () => nextBoard(1)),
    onKey("Shift B", "Previous section", ["B"], () => nextBoard(-1)),
    onKey("L", "List of slides", ["l", "L"], () => deps.toggle("list")),
    onKey("I", "Details and analysis", ["i", "I"], () => deps.toggle("side")),
    onKey("?", "This help", ["?"], deps.help),
  ];
}
