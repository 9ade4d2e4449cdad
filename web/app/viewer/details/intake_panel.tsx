// The verdict on the active slide's scan, and how it came into its case.

import { useLayoutEffect, useState } from "preact/hooks";
import { consulted } from "../../api/consultation.ts";
import type { Case, ScanDefect, SlideIntake } from "../../api/generated.ts";
import { ifAbsent } from "../../api/problem.ts";
import { NEEDS_A_CASE } from "../../api/search.ts";
import type { Material } from "../../api/types.ts";
import { moveEach } from "../../files/changes.ts";
import { Candidates, fileSlide, NUMBER_SOURCES } from "../../intake/filing.tsx";
import { api, store } from "../../services.ts";
import { ActionButton } from "../../ui/actions.tsx";
import { type Child, IconButton } from "../../ui/controls.tsx";
import { useLoad } from "../../ui/hooks.ts";
import { namesHidden } from "../../ui/privacy.ts";
import type { Geometry } from "../../shapes/annotation.ts";
import { shapeOf } from "../annotations/drawing_tools.ts";
import { addShapeOverlay, ShapeSet } from "../annotations/shape_overlay.ts";
import type { Pane } from "../panes/pane.tsx";
import { useCaseOf } from "../panes/pane_case.ts";
import type { SlideViewer } from "../slide/slide_viewer.ts";

const PENDING_EVERY_MS = 2_000;

export function useIntake({ material }: Pane): SlideIntake | undefined {
  const [isPending, setPending] = useState(false);
  const id = store.state.me && material?.id;
  const { value, error } = useLoad(() => (id ? api.get<SlideIntake>(`/v1/materials/${id}/intake`).catch(ifAbsent) : undefined), [id, material?.case, material?.name], isPending ? PENDING_EVERY_MS : undefined);
  useLayoutEffect(() => setPending(Boolean(value?.pending || error)));
  const ofGuest = consulted.value?.slides.find((slide) => slide.id === material?.id);
  return ofGuest ? { mismatch: false, pending: false, readings: [], ...ofGuest } : value;
}

export function IntakePanel({ pane, material }: { pane: Pane; material: Material }): Child {
  const [intake, of] = [useIntake(pane), useCaseOf(pane)];
  if (consulted.value || !intake || !(intake.scan || intake.mismatch)) return null;
  const { scan, filed_by: source, rescan_of: first, mismatch } = intake;
  const isIncomplete = pane.warning.value && pane.viewer.state.name === "incomplete";
  const verdict = isIncomplete ? "This view is incomplete, although the check on arrival found nothing." : "Good: the check on arrival found nothing.";
  const undo = ({ team, name }: Case): Promise<void> => moveEach([material], `moved to “${NEEDS_A_CASE}”`, ({ id }) => fileSlide(team, id, NEEDS_A_CASE), ({ id }) => fileSlide(team, id, name));
  return (
    <section class="panel" aria-label="Scan">
      <h2>Scan</h2>
      {scan?.verdict !== "look" && <p>{scan?.verdict ? verdict : "Not checked."}</p>}
      {scan?.defects.map((defect) => <Defect key={defect.text} defect={defect} viewer={pane.viewer} />)}
      {mismatch && <p>Links to this case leave the slide out, and consultations mark it.</p>}
      {first && <a class="button" href={`/view/${first}`}>Open the first scan</a>}
      {of && source && !namesHidden.value && <div class="control-row"><p class="muted">Filed by its {NUMBER_SOURCES[source]}</p><ActionButton label="Move out" run={() => undo(of)} /></div>}
      {of && (mismatch || of.name === NEEDS_A_CASE) && !namesHidden.value && <Candidates material={material} intake={intake} of={of} />}
    </section>
  );
}

function Defect({ defect: { text, areas }, viewer }: { defect: ScanDefect; viewer: SlideViewer }): Child {
  const [isShown, show] = useState(false);
  useLayoutEffect(() => {
    if (!isShown) return undefined;
    const shapes = new ShapeSet();
    const outline = ([x = 0, y = 0, width = 0, height = 0]: number[]): Geometry => shapeOf("rectangle", [[x, y], [x + width, y + height]], 0);
    shapes.add(areas.map((area, at) => ({ type: "Feature", id: String(at), geometry: outline(area), properties: { objectType: "tile", color: [255, 122, 0] } })));
    const overlay = addShapeOverlay(viewer, shapes, 1);
    return () => overlay.remove();
  }, [isShown]);
  return <div class="control-row"><p>{text}</p>{areas.length > 0 && <IconButton icon="eye" label={`Show where: ${text}`} aria-pressed={isShown} onClick={() => show(!isShown)} />}</div>;
}
