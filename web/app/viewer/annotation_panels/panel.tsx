// The panel for measuring and annotating the active slide.

import { Fragment } from "preact";
import { useRef } from "preact/hooks";
import { pixelSize } from "../../pixels/scale.ts";
import { isGuest } from "../../services.ts";
import { Button, type Child, Disclosure, IconButton } from "../../ui/controls.tsx";
import { follow } from "../../ui/hooks.ts";
import type { PaneProps } from "../panes/viewer_layout.ts";
import { ClassTable } from "./class_table.tsx";
import { placeCountingField } from "./counting_controls.tsx";
import { type Tool, TOOLS } from "../annotations/drawing_tools.ts";
import { exportAnnotations } from "../annotations/export_file.ts";
import { AnnotationForm } from "./form.tsx";
import { AnnotationList } from "./list.tsx";
import { SaveStatus } from "./save_status.tsx";
import { Versions } from "./version_history.tsx";

const FILE_TYPES = ".geojson,.json,.geojsonl,.ndjson,.xml,.ndpa,.gz,.zip";

export function AnnotationPanel({ pane, layout }: PaneProps): Child {
  const { editor, editor: { model, selected }, storage, origins, importer } = pane;
  for (const part of [editor, storage]) follow(part);
  const chooser = useRef<HTMLInputElement>(null);
  const take = ({ currentTarget: input }: { currentTarget: HTMLInputElement }): void => {
    if (input.files?.[0]) void importer.importAndReport(input.files[0]);
    input.value = "";
  };
  const tool = (name: Tool): Child => <IconButton icon={name} label={TOOLS[name].label} keys={TOOLS[name].key} aria-pressed={editor.tool === name} onClick={() => layout.chooseTool(name)} />;
  return (
    <Fragment key={`${layout.panes.indexOf(pane)} ${pane.id}`}>
      <div class="annotation-tools" role="group" aria-label="Drawing tools">{(Object.keys(TOOLS) as Tool[]).map(tool)}</div>
      <div class="annotation-tools">
        <IconButton icon="undo" label="Undo" keys="Ctrl Z" aria-disabled={!model.canUndo} onClick={() => editor.undo()} />
        <IconButton icon="redo" label="Redo" keys="Ctrl Y" aria-disabled={!model.canRedo} onClick={() => model.redo()} />
        <IconButton icon="eye" label="Show annotations" keys="H" aria-pressed={editor.visible} onClick={() => editor.toggleVisible()} />
        <Button disabled={isGuest} onClick={() => chooser.current?.click()}>Import</Button>
        <Button disabled={model.size === 0} onClick={() => exportAnnotations(editor.model, pane.viewer, pane.origins, pane.name)}>Export</Button>
        <input ref={chooser} type="file" accept={FILE_TYPES} hidden onChange={take} />
      </div>
      <Button onClick={() => placeCountingField({ pane, layout })}>Counting field</Button>
      {origins.question.value}
      {importer.status.value && <p class="muted import-status">{importer.status}</p>}
      <SaveStatus storage={storage} />
      {!pixelSize(pane.slide.value) && <p class="muted">This slide does not state its pixel size, so lengths and areas are in pixels.</p>}
      <ClassTable editor={editor} />
      <AnnotationList pane={pane} selectedId={editor.selectedId} />
      {selected && <AnnotationForm key={selected.id} pane={pane} annotation={selected} />}
      {!isGuest && storage.current?.mayChange && <Disclosure kind="versions" title="Deleted annotations"><Versions pane={pane} /></Disclosure>}
    </Fragment>
  );
}
