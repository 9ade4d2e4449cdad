// File selection by drag and drop or the file chooser.

import { signal, useSignal } from "@preact/signals";
import { createRef } from "preact";
import { openManual } from "../ui/manual_link.tsx";
import type { Case } from "../api/generated.ts";
import { isAdministrator } from "../live/identity.ts";
import { pipelines, store } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { useListener } from "../ui/hooks.ts";
import { Icon } from "../ui/icons.tsx";
import { notices } from "../ui/notices.tsx";
import { caseName } from "../ui/privacy.ts";
import { packChosen, packSlides } from "./slide_folders.ts";
import { uploadNew } from "./uploads.ts";

/** The case over which files are dragged. */
const target = signal<Case | undefined>(undefined);
const chooser = createRef<HTMLInputElement>();
let onChosen: (files: File[]) => unknown;

/** Set while a page takes the dropped files itself. */
export const dropHandler = signal<typeof onChosen | undefined>(undefined);

export function chooseFiles(then: typeof onChosen, isFolder = false): void {
  if (chooser.current) chooser.current.webkitdirectory = isFolder;
  onChosen = then;
  chooser.current?.click();
}

export function chooseUploads(caseId = store.state.route.case, isFolder = false): void {
  chooseFiles((files) => uploadNew(files, caseId), isFolder);
}

/** Each drag event with the case that it has passed on its way to the window. */
const passed = new WeakMap<Event, Case>();

/** Properties of an element whose dropped files go into the case. */
export function dropTarget(of: Case): object {
  const note = (event: Event): unknown => passed.set(event, of);
  return { onDragEnter: note, onDragOver: note, onDrop: note, "data-drop-target": target.value?.id === of.id };
}

function warn(text: string, help?: string): void {
  if (help === undefined) return notices.show(text, "warn");
  notices.show(text, "warn", text, { label: "How to upload it", run: () => openManual(help) });
}

/** Accepts files anywhere on the page. */
export function DropZone(): Child {
  // dragenter and dragleave fire for each element under the pointer.
  const depth = useSignal(0);
  const { route } = store.state;
  const installs = route.board === "pipelines" && isAdministrator();
  const drag = (event: DragEvent, step: number): boolean => {
    if (!event.dataTransfer?.types.includes("Files")) return false;
    event.preventDefault();
    depth.value = Math.max(0, depth.value + step);
    if (step >= 0 || depth.value === 0) target.value = depth.value > 0 ? passed.get(event) : undefined;
    return true;
  };
  useListener("dragenter", (event) => drag(event, 1));
  useListener("dragover", (event) => drag(event, 0));
  useListener("dragleave", (event) => drag(event, -1));
  useListener("drop", async (event) => {
    if (!drag(event, -Infinity)) return;
    const items = [...(event.dataTransfer?.items ?? [])];
    const folders = items.map((item) => item.webkitGetAsEntry()).filter((entry): entry is FileSystemDirectoryEntry => entry?.isDirectory === true);
    const files = await packSlides(items.flatMap((item) => (item.webkitGetAsEntry()?.isDirectory ? [] : (item.getAsFile() ?? []))), folders, warn);
    if (installs) pipelines.install(files);
    else if (dropHandler.value) await dropHandler.value(files);
    // A scanner's folder has several patients, and would land on whichever row is under the pointer.
    else await uploadNew(files, (folders.length > 0 && files.length > 1 ? undefined : passed.get(event)?.id) ?? route.case);
  });
  const take = ({ currentTarget: input }: { currentTarget: HTMLInputElement }): void => {
    void packChosen([...(input.files ?? [])], warn).then(onChosen);
    input.value = ""; // The same file may be chosen again.
  };
  const title = target.value ? `Drop to add to ${caseName(target.value)}` : installs ? "Drop to install" : "Drop to upload";
  return (
    <>
      <input ref={chooser} type="file" multiple hidden onChange={take} />
      {depth.value > 0 && <div class="drop" aria-hidden="true"><div class="drop-title"><Icon name="upload" />{title}</div></div>}
    </>
  );
}
