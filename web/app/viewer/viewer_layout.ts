// The viewer with its toolbar, navigator, scale bar and other controls.

import { h, setVisible, setText } from "../dom.ts";
import { createCursorReadout } from "./cursor.ts";
import { createMagnifier } from "./magnification_buttons.ts";
import { createScaleBar } from "./scale_bar.ts";
import { SlideViewer } from "./slide_viewer.ts";
import { createToolbar, toggleFullscreen } from "./toolbar.ts";

export class ViewerLayout {
  readonly viewer: SlideViewer;
  private readonly title = h("h1", { class: "slide-title glass" });

  /** @param element must already be in the document, because OpenSeadragon measures it */
  constructor(private readonly element: HTMLElement, copyLink: () => void) {
    const canvas = h("div", { class: "canvas" });
    const navigator = h("div", { class: "navigator glass", "aria-hidden": "true" });
    element.append(canvas, navigator);
    this.viewer = new SlideViewer(canvas, navigator);
    const toolbar = createToolbar(this.viewer, { copyLink, fullscreen: () => this.toggleFullscreen() });
    element.append(
      navigator, // Move it back out of OpenSeadragon's controls.
      this.title,
      toolbar,
      createScaleBar(this.viewer),
      createMagnifier(this.viewer),
      createCursorReadout(this.viewer, element),
    );
    this.viewer.onChange(() => {
      const open = this.viewer.slide !== undefined;
      setVisible(this.title, open);
      setVisible(toolbar, open);
      // Use visibility, so that it can still be measured.
      navigator.style.visibility = open ? "" : "hidden";
    });
  }

  setTitle(text: string): void {
    setText(this.title, text);
    this.title.title = text;
  }

  toggleFullscreen(): void {
    toggleFullscreen(this.element);
  }
}
