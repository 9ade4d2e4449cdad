// The viewer with its toolbar, navigator, scale bar and other controls.

import "../style/viewer_layout.css";
import "../style/viewer_dock.css";
import { h, setText, setVisible } from "../dom.ts";
import { textButton } from "./panel_widgets.ts";
import { createCursorReadout } from "./cursor_coordinates.ts";
import { Dock, type DockPanel } from "./dock.ts";
import { type Shortcut, isOnSlide } from "./shortcut_listener.ts";
import { createMagnifier } from "./magnification_buttons.ts";
import { createScaleBar } from "./scale_bar.ts";
import { SlideViewer } from "./slide_viewer.ts";
import { createToolbar, toggleFullscreen } from "./toolbar.ts";

/** Something that the user does on the slide in several steps, such as drawing or aligning. */
export interface Task {
  instruction: string;
  /** Called when the user leaves the task, or another one begins. */
  stop: () => void;
}

export class ViewerLayout {
  /** Shows the open slide. */
  readonly viewer: SlideViewer;
  /** The viewer that keys and buttons act on. In a comparison, it is the one that was used last. */
  active: SlideViewer;
  readonly pane = h("div", { class: "slide-pane" });
  readonly panes = h("div", { class: "slide-panes" }, this.pane);
  /** The shortcuts of the viewer's tools. */
  readonly shortcuts: Shortcut[] = [];
  private readonly heading = h("h1", { class: "slide-title glass" });
  private readonly dock = new Dock();
  private readonly instruction = h("span", { role: "status" });
  private readonly taskBar = h("div", { class: "task-bar glass", hidden: true }, this.instruction, textButton("Stop", () => this.task?.stop()));
  private readonly listeners: (() => void)[] = [];
  private task: Task | undefined;

  /** @param element must already be in the document, because OpenSeadragon measures it */
  constructor(
    private readonly element: HTMLElement,
    readonly copyLink: () => void,
  ) {
    const canvas = h("div", { class: "canvas" });
    const navigator = h("div", { class: "navigator glass", "aria-hidden": "true" });
    const view = h("div", { class: "view" }, this.panes, navigator);
    const root = h("div", { class: "viewer no-slide" }, view, this.dock.element);
    this.pane.append(canvas);
    element.append(h("div", { class: "viewer-frame" }, root));
    this.active = this.viewer = new SlideViewer(canvas, navigator);
    this.viewer.refitOnResize();
    this.viewer.onSlide(() => root.classList.toggle("no-slide", !this.viewer.slide));
    this.track(this.viewer);
    this.pane.append(this.heading, createScaleBar(this.viewer), createCursorReadout(this.viewer, this.pane));
    const toolbar = createToolbar(() => this.active, { copyLink, fullscreen: () => this.toggleFullscreen() });
    view.append(
      navigator, // Move it back out of OpenSeadragon's controls.
      h("div", { class: "toolbars" }, this.dock.buttons, toolbar),
      createMagnifier(this),
      this.taskBar,
    );
    this.addKeyboardPointer();
  }

  /** Makes the viewer the active one whenever it is used. */
  track(viewer: SlideViewer): void {
    for (const event of ["focusin", "pointerdown", "wheel"]) {
      viewer.element.addEventListener(event, () => this.activate(viewer), { capture: true, passive: true });
    }
    viewer.onChange(() => viewer === this.active && this.notify());
  }

  activate(viewer: SlideViewer): void {
    this.active.element.parentElement?.classList.remove("active");
    this.active = viewer;
    viewer.element.parentElement?.classList.add("active");
    this.notify();
  }

  /** Called when the active viewer or its view changes. */
  onChange(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** Returns the panel's button. */
  addPanel(panel: DockPanel): HTMLElement {
    const button = this.dock.add(panel);
    this.addKey(panel.key, panel.title, () => button.click());
    return button;
  }

  /** Adds a shortcut that works while a slide is open. By default, `keys` is one letter. */
  addKey(keys: string, label: string, run: Shortcut["run"], matches: Shortcut["matches"] = ({ key }) => key.toUpperCase() === keys): void {
    const control = keys.startsWith("Ctrl");
    this.shortcuts.push({ keys, label, control, run, matches: (event) => this.viewer.slide !== undefined && matches(event) });
  }

  setTask(task: Task | undefined): void {
    if (task && task.stop !== this.task?.stop) this.task?.stop();
    this.task = task;
    setVisible(this.taskBar, task !== undefined);
    setText(this.instruction, task?.instruction ?? "");
    this.panes.classList.toggle("picking", task !== undefined);
  }

  get title(): string {
    return this.heading.title;
  }

  setTitle(text: string): void {
    setText(this.heading, text);
    this.heading.title = text;
  }

  toggleFullscreen(): void {
    toggleFullscreen(this.element);
  }

  /** Enter clicks at the centre of the view, which a cross shows while the keyboard is in use. */
  private addKeyboardPointer(): void {
    const click = (): void => {
      const { position, gestures } = this.active;
      if (position) gestures.handler?.click([position.x, position.y]);
    };
    this.addKey("Enter", "Click at the centre of the view", click, (event) => event.key === "Enter" && !event.shiftKey && isOnSlide(event));
    this.addKey("Esc", "Stop drawing or aligning", () => this.task?.stop(), ({ key }) => key === "Escape" && this.task !== undefined);
    document.addEventListener("keydown", () => this.panes.classList.add("by-keyboard"));
    document.addEventListener("pointermove", () => this.panes.classList.remove("by-keyboard"));
  }

  private notify(): void {
    for (const listener of this.listeners) listener();
  }
}
