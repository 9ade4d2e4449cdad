// Keeps the selected annotation in the address, and shows the one that a link names.

import { whenChanged } from "../../signals.ts";
import { notices } from "../../ui/notices.tsx";
import { readAddress } from "../../view_address.ts";
import { goToAnnotation } from "../annotations/go_to.ts";
import type { Pane } from "./pane.tsx";
import { parsePosition } from "../slide/position_encoding.ts";
import { onAddress, writeAddress } from "../slide/url_fragment.ts";

export function linkSelection({ editor, storage, viewer }: Pane): void {
  let awaited: { id: string; hasPosition: boolean; since: number } | undefined;
  onAddress(viewer, () => {
    const id = viewer.slide && readAddress("annotation")[0];
    awaited = id ? { id, hasPosition: parsePosition(location.hash) !== undefined, since: storage.revision.peek() } : undefined;
    editor.select(id, false);
    // It may be newer than the last read.
    if (awaited && storage.current?.loaded) void storage.current.catchUp();
  });
  whenChanged(storage.revision, (revision) => {
    if (!awaited || revision === awaited.since || !(storage.current?.loaded || storage.needsLogin)) return;
    const annotation = editor.model.get(awaited.id);
    const reason = storage.needsLogin ? "is only shown with a login" : "has been deleted, or was not saved";
    if (!annotation) notices.show(`The link's annotation ${reason}.`, "warn");
    else if (!awaited.hasPosition) goToAnnotation(annotation, viewer);
    awaited = undefined;
  });
  let linked: string | undefined;
  whenChanged(editor.revision, () => {
    if (editor.selectedId === linked) return;
    linked = editor.selectedId;
    writeAddress(viewer, { annotation: linked ? [linked] : [] });
  });
}
