// Says whether the annotations are saved: in the panel, and on the slide while there is a reason to look.

import { h, setText, setVisible } from "../../dom.ts";
import { count, plural } from "../../format.ts";
import { controlRow, textButton } from "../panel_widgets.ts";
import type { ViewerLayout } from "../viewer_layout.ts";
import type { AnnotationModel } from "./model.ts";
import type { AnnotationStorage } from "./sync_scheduler.ts";
import type { AnnotationSync } from "./sync.ts";

export function createSaveStatus(storage: AnnotationStorage, model: AnnotationModel, layout: ViewerLayout): HTMLElement {
  const status = h("p", { class: "save-status", role: "status" });
  const badge = h("p", { class: "save-badge glass", role: "status", hidden: true });
  const actions = controlRow(textButton("Try again", () => storage.retry()), textButton("Discard", () => storage.current?.discard()));
  layout.pane.append(badge);
  let edited = false;
  const update = (): void => {
    const { current: sync, unsavedElsewhere } = storage;
    if (!sync) {
      for (const element of [status, badge]) setText(element, "Annotations are saved only on the file's first image. What you measure here is not saved.");
      setVisible(badge, edited);
      setVisible(actions, false);
      return;
    }
    const sentences = [
      storage.needsLogin ? "Annotations are only shown with a login. What you measure is not saved." : describe(sync),
      sync.unreadable.size > 0 && `${plural(sync.unreadable.size, "stored shape")} cannot be drawn.`,
      unsavedElsewhere > 0 && `Not saved yet on other slides: ${plural(unsavedElsewhere, "change")}.`,
    ];
    const text = sentences.filter(Boolean).join(" · ");
    const failed = sync.sendProblem !== undefined || (!sync.loaded && sync.readProblem !== undefined && !storage.needsLogin);
    for (const element of [status, badge]) {
      setText(element, text);
      element.classList.toggle("error-text", failed);
    }
    setVisible(badge, edited || failed || sync.unsaved + unsavedElsewhere > 0);
    setVisible(actions, sync.refused);
  };
  const setEdited = (to: boolean): void => {
    edited = to;
    update();
  };
  model.onOpen(() => setEdited(false));
  model.onLocalChange(() => setEdited(true));
  storage.onChange(update);
  return h("div", { class: "control-group" }, status, actions);
}

function describe({ unsaved, sent, sendProblem, readProblem, refused, loaded, mayChange }: AnnotationSync): string {
  if (sendProblem) {
    const remedy = refused ? "Export the annotations to keep them." : "Retrying; keep this tab open.";
    return `${plural(unsaved, "change")} not saved: ${sendProblem.status === 0 ? "the server is not responding" : sendProblem.detail}. ${remedy}`;
  }
  if (unsaved > 0) return sent + unsaved > 1 ? `Saving: ${count(sent)} of ${count(sent + unsaved)}` : "Saving";
  if (readProblem) return `${loaded ? "Changes of others" : "Annotations"} cannot be loaded: ${readProblem.detail}. Retrying.`;
  if (!loaded) return "Loading";
  return mayChange ? "Saved" : "Read-only. What you measure is not saved.";
}
