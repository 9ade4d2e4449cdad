// Shows an annotation's author and time, and restores earlier versions and deleted annotations.

import type { AnnotationVersion } from "../../api/generated.ts";
import { problemText } from "../../api/problem.ts";
import { h, setText, setVisible } from "../../dom.ts";
import { localTime } from "../../format.ts";
import { pixelSize } from "../../pixels/scale.ts";
import type { ViewerDeps } from "../deps.ts";
import { textButton } from "../panel_widgets.ts";
import type { AnnotationEditor } from "./editor.ts";
import { titleOf } from "./list.ts";
import { commentOf } from "./annotation.ts";
import { measureText } from "./measure.ts";
import type { AnnotationStorage } from "./sync_scheduler.ts";
import { loadHistory, shapesOf } from "./server_versions.ts";

const PAGE = 20;

export function createHistory(editor: AnnotationEditor, storage: AnnotationStorage, deps: ViewerDeps): { selected: HTMLElement; deleted: HTMLElement } {
  const { model } = editor;
  const author = h("p", { class: "muted annotation-author" });
  const group = h("p", { class: "muted" }, "This is part of a stored group of shapes, which cannot be changed here.");
  const earlier = createVersionList("Earlier versions", editor, deps, (slide) => loadHistory(deps.api, slide, (id) => id === editor.selectedId));
  const deleted = createVersionList("Deleted annotations", editor, deps, async (slide) => {
    const seen = new Set<string>();
    return (await loadHistory(deps.api, slide, (id) => !model.get(id))).filter(({ id }) => !seen.has(id) && seen.add(id));
  });
  let shown = "";
  const update = (): void => {
    const id = editor.selectedId ?? "";
    const [stored, mayChange] = [storage.current?.storedVersion(id), storage.current?.mayChange === true];
    const creator = stored?.created_by === stored?.author ? "" : ` · created by ${stored?.created_by}`;
    setText(author, stored?.author === undefined ? "Not saved" : byline(stored.author, stored.at) + creator);
    setVisible(group, mayChange && model.isLocked(id));
    setVisible(earlier, mayChange && !model.isLocked(id));
    setVisible(deleted, mayChange);
    const key = `${id} ${stored?.version}`;
    if (key !== shown) earlier.open = false;
    shown = key;
  };
  editor.onChange(update);
  storage.onChange(update);
  model.onOpen(() => (deleted.open = false));
  model.onLocalChange(() => (deleted.open = false));
  return { selected: h("div", { class: "control-group" }, author, group, earlier), deleted };
}

/** Loads its versions each time it is opened. */
function createVersionList(title: string, editor: AnnotationEditor, deps: ViewerDeps, load: (slide: string) => Promise<AnnotationVersion[]>): HTMLDetailsElement {
  const summary = h("summary", {}, title);
  const element = h("details", { class: "versions" }, summary);
  element.ontoggle = async () => {
    summary.nextElementSibling?.remove();
    const { slideId } = editor.model;
    if (!element.open || slideId === undefined) return;
    const rows = element.appendChild(h("div", { class: "control-group" }, "Loading"));
    try {
      const versions = await load(slideId);
      const showMore = (): void => {
        more.before(...versions.splice(0, PAGE).flatMap((version) => createRow(version, editor, deps) ?? []));
        setVisible(more, versions.length > 0);
      };
      const more = textButton("Show more", showMore);
      rows.replaceChildren(versions.length === 0 ? "There are none." : more);
      showMore();
    } catch (thrown) {
      setText(rows, problemText(thrown));
    }
  };
  return element;
}

function createRow(version: AnnotationVersion, editor: AnnotationEditor, { layout: { viewer } }: ViewerDeps): HTMLElement | undefined {
  const [annotation, ...parts] = shapesOf(version);
  if (!annotation) return undefined;
  const restore = (): void => {
    editor.model.edit({ put: [annotation] });
    editor.select(annotation.id);
    viewer.focus();
  };
  return h(
    "div",
    { class: "version" },
    h("p", { class: "muted" }, byline(version.author, version.at)),
    h("p", {}, [titleOf(annotation), measureText(annotation, pixelSize(viewer.slide)), commentOf(annotation)].filter(Boolean).join(" · ")),
    parts.length === 0 && textButton("Restore", restore),
  );
}

/** Authors have no name in a cluster without logins. */
function byline(author: string, at: string | undefined): string {
  return [author, localTime(at)].filter(Boolean).join(", ");
}
