// The searchable list of annotations, newest first.

import { useMemo, useState } from "preact/hooks";
import { count, plural } from "../../format.ts";
import { pixelSize } from "../../pixels/scale.ts";
import { Button, type Child, Swatch } from "../../ui/controls.tsx";
import { Labelled } from "../../ui/fields.tsx";
import { follow } from "../../ui/hooks.ts";
import { goToAnnotation } from "../annotations/go_to.ts";
import type { Pane } from "../panes/pane.tsx";
import { type Annotation, classOf, colourOf, commentOf } from "../../shapes/annotation.ts";
import { kindOf, measureText } from "../annotations/measure.ts";

const PAGE = 50;

export function AnnotationList({ pane: { editor, editor: { model }, viewer }, selectedId }: { pane: Pane; selectedId: string | undefined }): Child {
  const [{ words, limit }, set] = useState({ words: "", limit: PAGE });
  const wanted = words.trim().toLowerCase();
  const found = useMemo(() => model.all().filter((one) => !wanted || `${titleOf(one)} ${commentOf(one)}`.toLowerCase().includes(wanted)), [follow(model), wanted]);
  const row = (annotation: Annotation): Child => (
    <button key={annotation.id} aria-current={annotation.id === selectedId} onClick={() => (editor.select(annotation.id), goToAnnotation(annotation, viewer))}>
      <Swatch colour={colourOf(annotation)} />
      <span>{titleOf(annotation)}</span>
      <span class="annotation-value">{measureText(annotation, pixelSize(viewer.slide))}</span>
      <span class="muted">{commentOf(annotation)}</span>
    </button>
  );
  const mayDelete = wanted && found.length > 1 && !found.some(({ id }) => model.isLocked(id));
  return model.size === 0 ? <p class="muted annotation-total">No annotations yet. Choose a tool above, or import a file.</p> : (
    <div class="control-group">
      <Labelled title="Find annotations"><input type="search" value={words} onInput={(event) => set({ words: event.currentTarget.value, limit: PAGE })} /></Labelled>
      <p class="muted annotation-total">{`${wanted && `${count(found.length)} of `}${plural(model.size, "annotation")}`}</p>
      {mayDelete && <Button onClick={() => model.edit({ delete: found.map(({ id }) => id) })}>Delete these {count(found.length)}</Button>}
      <div class="choice-rows annotation-rows">{found.slice(-limit).reverse().map(row)}</div>
      {found.length > limit && <Button onClick={() => set({ words, limit: limit + PAGE })}>Show more</Button>}
    </div>
  );
}

export function titleOf(annotation: Annotation): string {
  return [annotation.properties.name || kindOf(annotation), classOf(annotation)].filter(Boolean).join(" · ");
}
