// Says whether the annotations are saved: in the panel, and on the slide while there is a reason to look.

import { useLayoutEffect, useState } from "preact/hooks";
import { count, dotted, plural } from "../../format.ts";
import { Button, type Child, classes } from "../../ui/controls.tsx";
import { follow } from "../../ui/hooks.ts";
import type { AnnotationModel } from "../annotations/model.ts";
import type { AnnotationSync } from "../annotations/sync.ts";
import type { AnnotationStorage } from "../annotations/sync_scheduler.ts";

/** How long the badge stays after an edit. */
const SHOWN_FOR_MS = 3_000;

export function SaveStatus({ storage }: { storage: AnnotationStorage }): Child {
  follow(storage);
  return (
    <>
      <p class={classes({ "save-status": true, "error-text": hasFailed(storage) })} role="status">{statusText(storage)}</p>
      {storage.current?.refused && <div class="control-row"><Button onClick={() => storage.retry()}>Try again</Button><Button onClick={() => storage.current?.discard()}>Discard</Button></div>}
    </>
  );
}

export function SaveBadge({ storage, model }: { storage: AnnotationStorage; model: AnnotationModel }): Child {
  follow(storage);
  const [[isRecent, setRecent], isPending] = [useState(false), (storage.current?.unsaved ?? 0) + storage.unsavedElsewhere > 0];
  useLayoutEffect(() => {
    setRecent(model.canUndo || model.canRedo);
    const timer = storage.current?.mayChange ? setTimeout(() => setRecent(false), SHOWN_FOR_MS) : undefined;
    return () => clearTimeout(timer);
  }, [follow(model), isPending]);
  return (isRecent || isPending || hasFailed(storage)) && <p class={classes({ "save-badge glass": true, "error-text": hasFailed(storage) })} role="status">{statusText(storage)}</p>;
}

function hasFailed({ current: sync, needsLogin }: AnnotationStorage): boolean {
  return sync?.sendProblem !== undefined || (sync?.readProblem !== undefined && !sync.loaded && !needsLogin);
}

function statusText({ current: sync, needsLogin, unsavedElsewhere }: AnnotationStorage): string {
  if (!sync) return "Annotations are saved only on the file's first image. What you measure here is not saved.";
  return dotted(
    needsLogin ? "Annotations are only shown with a login. What you measure is not saved." : describe(sync),
    sync.unreadable.size > 0 && `${plural(sync.unreadable.size, "stored shape")} cannot be drawn.`,
    unsavedElsewhere > 0 && `Not saved yet on other slides: ${plural(unsavedElsewhere, "change")}.`,
  );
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
