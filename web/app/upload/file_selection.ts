// File selection by drag and drop or the file chooser.

import { h, setVisible, setText } from "../dom.ts";
import { icon } from "../icons.ts";
import { packSlides } from "./slide_folders.ts";

/**
 * Accepts files dropped anywhere on the page, and reports the case under the pointer. Returns the overlay shown during a
 * drag, titled by `label` outside cases.
 */
export function createDropZone(onFiles: (files: File[], caseId?: string) => void, warn: (text: string) => void, label: () => string): HTMLElement {
  const title = h("span");
  const overlay = h(
    "div",
    { class: "drop", hidden: true, "aria-hidden": "true" },
    h("div", { class: "drop-title" }, icon("upload"), title),
  );
  // dragenter and dragleave fire for each element under the pointer.
  let depth = 0;
  let highlighted: HTMLElement | undefined;
  const highlight = (target?: HTMLElement): void => {
    highlighted?.classList.remove("drop-target");
    highlighted = target;
    target?.classList.add("drop-target");
  };
  const hasFiles = (event: DragEvent): boolean => event.dataTransfer?.types.includes("Files") === true;
  const over = (step: number) => (event: DragEvent): void => {
    if (!hasFiles(event)) return;
    event.preventDefault();
    depth = Math.max(0, depth + step);
    if (depth === 0) highlight();
    else if (step >= 0) highlight(caseUnder(event));
    setText(title, highlighted ? `Drop to add to ${highlighted.dataset["caseName"]}` : label());
    setVisible(overlay, depth > 0);
  };
  window.addEventListener("dragenter", over(1));
  window.addEventListener("dragleave", over(-1));
  window.addEventListener("dragover", over(0));
  window.addEventListener("drop", (event) => {
    if (!hasFiles(event)) return;
    event.preventDefault();
    depth = 0;
    highlight();
    setVisible(overlay, false);
    const items = [...(event.dataTransfer?.items ?? [])];
    const folders = items.map((item) => item.webkitGetAsEntry()).filter((entry): entry is FileSystemDirectoryEntry => entry?.isDirectory === true);
    const files = items.flatMap((item) => (item.webkitGetAsEntry()?.isDirectory ? [] : (item.getAsFile() ?? [])));
    const caseId = caseUnder(event)?.dataset["case"];
    void packSlides(files, folders, warn).then((packed) => packed.length > 0 && onFiles(packed, caseId));
  });
  return overlay;
}

function caseUnder({ target }: DragEvent): HTMLElement | undefined {
  return (target instanceof Element && target.closest<HTMLElement>("[data-case]")) || undefined;
}

/** Creates a file input. Attach it to the document, or the browser may discard it along with the selection. */
export function createChooser(onFiles: (files: File[]) => void): HTMLInputElement {
  const input = h("input", { type: "file", multiple: true, hidden: true, "aria-hidden": "true" });
  input.addEventListener("change", () => {
    const files = [...(input.files ?? [])];
    input.value = ""; // The same file may be chosen again.
    void packSlides(files, [], () => undefined).then(onFiles);
  });
  return input;
}
