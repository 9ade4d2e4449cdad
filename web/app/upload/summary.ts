// One summary when the upload queue is done: what cannot be shown, what went into which case, and what stays private.

import { isRestarting } from "../api/session.ts";
import type { Material } from "../api/types.ts";
import { type Child, h } from "../dom.ts";
import { count, plural } from "../format.ts";
import { icon } from "../icons.ts";
import type { LibraryDeps } from "../library/deps.ts";
import { moveToCase } from "../library/file_actions.ts";
import { actionButton } from "../tables/action.ts";
import { type Arrival, examine } from "./case_assignment.ts";

export class UploadSummary {
  private readonly element = h("section", { class: "upload-summary", "aria-label": "Uploaded files" });
  /** Those in the summary, until it is closed. */
  private shown: Arrival[] = [];
  private readonly waiting: Arrival[] = [];
  private examining = 0;

  constructor(private readonly deps: LibraryDeps) {
    deps.store.watch(["uploads"], () => this.showIfDone());
    window.addEventListener("beforeunload", (event) => {
      // The files would stay outside their cases.
      if (this.examining > 0 && !isRestarting()) event.preventDefault();
    });
  }

  async add(id: string, name: string): Promise<void> {
    const { api, store } = this.deps;
    this.examining += 1;
    const place = this.waiting.push({ id, name }) - 1;
    if (store.state.access === "full") this.waiting[place] = await examine(api, id, name);
    this.examining -= 1;
    this.showIfDone();
  }

  private showIfDone(): void {
    const isSending = this.deps.store.state.uploads.some(({ state }) => state === "sending" || state === "waiting");
    if (isSending || this.examining > 0 || this.waiting.length === 0) return;
    this.shown.push(...this.waiting.splice(0));
    this.deps.searches.refresh("now");
    this.render();
  }

  private render(): void {
    const { notices } = this.deps;
    const unreadable = this.shown.filter(({ material }) => material?.content?.kind === "unreadable").length;
    const title = `${plural(this.shown.length, "file")} arrived${unreadable > 0 ? `, ${count(unreadable)} cannot be shown` : ""}`;
    const lines = [...this.shown.flatMap(problemLines), ...this.assignmentLines(), ...this.placeLines()];
    if (lines.length === 0) {
      this.close();
      return notices.show(`${title}.`, "plain", "arrived");
    }
    const close = h("button", { type: "button", class: "tool", "aria-label": "Close", onclick: () => this.close() }, icon("close"));
    this.element.replaceChildren(h("div", {}, h("strong", {}, title), close), h("ul", { tabindex: 0 }, ...lines));
    // It stays until it is closed, because people leave during long uploads.
    notices.element.prepend(this.element);
  }

  private close(): void {
    this.shown = [];
    this.element.remove();
  }

  private assignmentLines(): HTMLElement[] {
    const cases = new Map(this.shown.flatMap(({ assigned }) => (assigned ? [[assigned.id, assigned.name] as const] : [])));
    return [...cases].map(([id, name]) => {
      const files = this.shown.filter(({ assigned }) => assigned?.id === id);
      const item = line(`${subject(files)} went to `, h("a", { href: `/cases/${id}` }, name), ".");
      const showResult = (): void => {
        if (!this.element.isConnected) return;
        this.render();
        this.element.querySelector("ul")?.focus();
      };
      item.append(actionButton(["Undo", () => this.unassign(files)], showResult, name));
      return item;
    });
  }

  private async unassign(files: Arrival[]): Promise<void> {
    for (const file of files) {
      const current = await this.deps.api.get<Material>(`/v1/materials/${file.id}`);
      // Somebody may have moved it to the right case in the meantime.
      file.material = current.case === file.assigned?.id ? await moveToCase(this.deps, file.id, undefined) : current;
      file.assigned = undefined;
    }
  }

  private placeLines(): HTMLElement[] {
    const unplaced = this.shown.filter(({ material }) => material && material.case === undefined && material.space === undefined);
    const others = this.shown.filter(({ material }) => material?.content?.kind === "other" && material.key === undefined);
    const lines = others.length > 0 ? [line(`Not a slide: ${subject(others)}. See `, h("a", { href: "/files" }, "Other files"), ".")] : [];
    if (unplaced.length === 0 || this.deps.store.state.cluster?.auth === "off") return lines;
    return [...lines, line(`Only you and administrators can see ${subject(unplaced)}. To share a file, move it to a case.`)];
  }
}

function problemLines({ name, material, warning }: Arrival): HTMLElement[] {
  const reason = material?.content?.kind === "unreadable" ? material.content.reason : undefined;
  return [reason, warning].flatMap((text) => (text ? [h("li", {}, icon("warning"), h("span", {}, `${name}: ${text}`))] : []));
}

function subject(files: Arrival[]): string {
  return files.length <= 2 ? files.map(({ name }) => name).join(" and ") : plural(files.length, "file");
}

function line(...text: Child[]): HTMLElement {
  return h("li", {}, h("span", {}, ...text));
}
