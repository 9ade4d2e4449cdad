// The panel beside the slide. It shows one group of tools at a time, and stays available in full screen.

import { h, setText, setVisible } from "../dom.ts";
import type { IconName } from "../icons.ts";
import { iconButton } from "./panel_widgets.ts";

export interface DockPanel {
  title: string;
  icon: IconName;
  key: string;
  content: HTMLElement[];
  onOpen?: () => void;
}

export class Dock {
  readonly buttons = h("div", { class: "toolbar glass", role: "toolbar", "aria-label": "Tools", "aria-orientation": "vertical" });
  private readonly heading = h("h2");
  private readonly body = h("div", { class: "dock-body" });
  private readonly header = h("header", {}, this.heading, iconButton("close", "Close the panel", () => this.close()));
  readonly element = h("section", { class: "dock", "aria-label": "Tools", tabindex: -1, hidden: true }, this.header, this.body);
  private openButton: HTMLElement | undefined;

  /** Returns the button that opens and closes the panel. */
  add(panel: DockPanel): HTMLElement {
    const button = iconButton(panel.icon, panel.title, () => (this.openButton === button ? this.close() : this.open(panel, button)), panel.key);
    button.setAttribute("aria-expanded", "false");
    this.buttons.append(button);
    return button;
  }

  private open(panel: DockPanel, button: HTMLElement): void {
    this.close();
    this.openButton = button;
    button.setAttribute("aria-expanded", "true");
    setText(this.heading, panel.title);
    this.body.replaceChildren(...panel.content);
    setVisible(this.element, true);
    this.element.focus();
    panel.onOpen?.();
  }

  private close(): void {
    if (this.element.contains(document.activeElement)) this.openButton?.focus();
    this.openButton?.setAttribute("aria-expanded", "false");
    this.openButton = undefined;
    this.body.replaceChildren();
    setVisible(this.element, false);
  }
}
