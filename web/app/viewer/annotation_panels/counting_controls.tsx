// Places a counting field, and shows its count while the reader works in it.

import { useMemo } from "preact/hooks";
import { dotted } from "../../format.ts";
import { pixelSize } from "../../pixels/scale.ts";
import { type Annotation, newId, SHAPE } from "../../shapes/annotation.ts";
import { isInside } from "../../shapes/geometry.ts";
import type { Child } from "../../ui/controls.tsx";
import { openForm, showMessage } from "../../ui/dialog.tsx";
import { amount } from "../../ui/dialog_fields.tsx";
import { follow } from "../../ui/hooks.ts";
import { COUNTING_FIELD, densityText, isCountingField, squareOf } from "../annotations/counting_field.ts";
import type { Pane } from "../panes/pane.tsx";
import type { PaneProps } from "../panes/viewer_layout.ts";

const AREA_MM2_MAX = 100;
const UM2_PER_MM2 = 1e6;
const SHOWN_MAX = 3;

let lastAreaMm2 = 2;

export async function placeCountingField({ pane: { viewer, editor }, layout }: PaneProps): Promise<void> {
  const pixel = pixelSize(viewer.slide);
  if (!pixel)
    return showMessage("Counting field", "This slide does not state its pixel size, so no area can be measured.");
  const areaMm2 = await openForm({
    title: "Counting field",
    text: ["A square is placed around the centre of the view. Then click each object in it."],
    fields: { um2: amount("Area in mm²", UM2_PER_MM2, lastAreaMm2, AREA_MM2_MAX) },
    action: "Place the field",
    send: async ({ um2 }) => um2 / UM2_PER_MM2,
  });
  if (!areaMm2 || !viewer.position) return;
  lastAreaMm2 = areaMm2;
  const geometry = squareOf([viewer.position.x, viewer.position.y], areaMm2, pixel);
  const properties = { objectType: "annotation", name: "Counting field", metadata: { [SHAPE]: COUNTING_FIELD } };
  const id = newId();
  editor.model.edit({ put: [{ type: "Feature", id, geometry, properties }] });
  editor.select(id);
  layout.chooseTool("point");
}

/** Of the selected field, or of those around the selected point. While counting, the newest field stands in. */
export function FieldCounts({ pane: { editor, viewer } }: { pane: Pane }): Child {
  follow(editor);
  const { selected, model, tool } = editor;
  const revision = follow(model);
  const texts = useMemo(() => {
    const all = model.all();
    const fields = all.filter(isCountingField);
    const point = selected?.geometry.type === "Point" && selected.geometry.coordinates;
    const inUse = fields.filter((field) => field === selected || (point && isInside(field.geometry, point)));
    if (inUse.length === 0 && tool === "point") inUse.push(...fields.slice(-1));
    const titleOf = (field: Annotation): string => (fields.length > 1 ? `Field ${fields.indexOf(field) + 1}` : "");
    return inUse.slice(-SHOWN_MAX).map((field) => dotted(titleOf(field), densityText(field, all, viewer.slide)));
  }, [revision, selected, tool]);
  return texts.map(
    (text) =>
      text && (
        <p key={text} class="field-count glass" role="status">
          {text}
        </p>
      ),
  );
}
