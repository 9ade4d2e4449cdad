// A case's number, description and status, with the controls that every member of its team has.

import type { FoundCase } from "../api/generated.ts";
import { h, setText, setVisible } from "../dom.ts";
import { localTime, plural } from "../format.ts";
import { showError } from "../forms/form_dialog.ts";
import { actionButton } from "../tables/action.ts";
import { CASE_STATES, setStatus } from "./case_actions.ts";
import type { LibraryDeps } from "./deps.ts";
import { select } from "./filters.ts";

export class CaseHeader {
  readonly element: HTMLElement;
  private readonly link = h("a");
  private readonly unread = h("span", { class: "chip busy" }, "Unread");
  private readonly description = h("p", { class: "case-description" });
  private readonly facts = h("p", { class: "muted" });
  private readonly state = select(CASE_STATES, () => this.saveState());
  private readonly mark = actionButton(["Mark as read", () => this.found && setStatus(this.deps, this.found.case.id, { read: !this.found.read })]);
  private found: FoundCase | undefined;
  private saving = Promise.resolve();

  constructor(private readonly deps: LibraryDeps, heading: "h1" | "h2" | "h3", ...buttons: HTMLElement[]) {
    this.element = h(
      "div",
      { class: "case-header" },
      h("div", { class: "case-text" }, h("div", { class: "case-title" }, h(heading, {}, this.link), this.unread), this.description, this.facts),
      h("div", { class: "case-controls" }, h("div", { class: "field" }, this.state), this.mark, ...buttons),
    );
  }

  update(found: FoundCase | undefined): void {
    const before = this.found;
    this.found = found;
    setVisible(this.element, found !== undefined);
    if (!found) return;
    const { id, name, description = "" } = found.case;
    this.link.href = `/cases/${id}`;
    setText(this.link, name);
    setText(this.description, description);
    setText(this.facts, [plural(found.slide_count, "slide"), found.creator, localTime(found.active_at)].filter(Boolean).join(" · "));
    setVisible(this.unread, !found.read);
    setText(this.mark, found.read ? "Mark as unread" : "Mark as read");
    this.state.ariaLabel = `State of ${name}`;
    // An unrelated refresh must not take back a choice that is being saved.
    if (found.state !== before?.state) this.state.value = found.state;
  }

  private saveState(): void {
    const [id, state] = [this.found?.case.id, this.state.value];
    if (id === undefined) return;
    // Arrow keys choose several states in quick succession, and the last one must win.
    this.saving = this.saving.then(() => setStatus(this.deps, id, { state })).catch((thrown: unknown) => {
      if (this.found) this.state.value = this.found.state;
      return showError("State", thrown);
    });
  }
}

/** Files that are dropped onto the element go into the case. */
export function setDropTarget(element: HTMLElement, found: FoundCase | undefined): void {
  if (found) Object.assign(element.dataset, { case: found.case.id, caseName: found.case.name });
  else for (const key of ["case", "caseName"]) delete element.dataset[key];
}
