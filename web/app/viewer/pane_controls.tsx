// What lies over one slide: its case and name, the task at hand, legends, the selected mark and the scale.

import { useLayoutEffect } from "preact/hooks";
import { problemText } from "../api/problem.ts";
import { IntakeChips } from "../intake/filing.tsx";
import { SlideStepper } from "../cases/sidebar.tsx";
import { nameSaysMore, openTray, trayLabel } from "../cases/tray/tray_slides.ts";
import { openTool } from "../sidebars.ts";
import { isGuest } from "../services.ts";
import { Button, type Child, Chip, classes } from "../ui/controls.tsx";
import { follow } from "../ui/hooks.ts";
import { caseName } from "../ui/privacy.ts";
import { FieldCounts } from "./annotation_panels/counting_controls.tsx";
import { MarkCard, StrandedDrafts } from "./annotation_panels/mark_card.tsx";
import { SaveBadge } from "./annotation_panels/save_status.tsx";
import { useIntake } from "./details/intake_panel.tsx";
import { Legend } from "./legend.tsx";
import type { Pane } from "./panes/pane.tsx";
import { caseWarning, otherFolder, useCaseOf } from "./panes/pane_case.ts";
import { explainProblem } from "./problem_text.ts";
import { CursorReadout, ScaleBar } from "./slide/readouts.tsx";
import { ViewSign } from "./view_sign.tsx";
import type { PaneProps } from "./panes/viewer_layout.ts";

export function PaneControls({ pane, layout }: PaneProps): Child {
  const { comparison, main } = layout;
  follow(comparison);
  const [isMain, isActive, isComparing] = [pane === main, pane === layout.active, comparison.panes.length > 0];
  const slide = pane.slide.value;
  const { problem } = pane.open.store.state;
  // OpenSeadragon owns these elements.
  useLayoutEffect(() => {
    pane.element.className = classes({ "slide-pane": true, compared: !isMain, active: isActive });
    pane.viewer.element.inert = !isMain && comparison.mode === "over";
    pane.viewer.element.style.opacity = pane.viewer.element.inert ? `${pane.opacity / 100}` : "";
  });
  const isOver = comparison.mode === "over";
  return (
    <>
      {!isMain && (problem || !slide) && <p class="pane-message" role="status">{problem ? (explainProblem(problem)?.title ?? (problem.status === 410 ? problem.title : problemText(problem))) : "Opening …"}</p>}
      {pane.id && (isMain || !isOver) && (
        <div class="pane-stack">
          {(isOver ? layout.panes : [pane]).map((one) => <PaneTitle pane={one} main={main}>{!isComparing && <SlideStepper />}</PaneTitle>)}
          {isActive && <TaskBar pane={pane} layout={layout} />}
          {isActive && openTool.value !== "K" && <MarkCard pane={pane} />}
          <StrandedDrafts pane={pane} />
          <FieldCounts pane={pane} />
          <Legend pane={pane} />
        </div>
      )}
      {(isMain || !isOver) && <ScaleBar viewer={pane.viewer} />}
      {!isComparing && <CursorReadout viewer={pane.viewer} />}
      {pane.landmarks.value.length > 0 && <Landmarks pane={pane} />}
      {slide && <SaveBadge key={slide.id} storage={pane.storage} model={pane.editor.model} />}
    </>
  );
}

function PaneTitle({ pane, main, children }: { pane: Pane; main: Pane; children: Child }): Child {
  const [of, Heading] = [useCaseOf(pane), pane === main ? ("h1" as const) : ("h2" as const)];
  const intake = useIntake(pane);
  const tray = openTray() ?? [];
  const own = tray.find(({ material }) => material.id === pane.id);
  // A slide in doubt keeps its whole name, which may show the other number.
  const title = own && (isGuest || !own.intake?.mismatch) ? trayLabel(own) : pane.name;
  const rescan = own?.isRescanned && tray.find(({ isRescanned, intake }) => !isRescanned && intake?.rescan_of === (own.intake?.rescan_of ?? pane.id));
  return (
    <div class="pane-head">
      <div class="pane-title glass">
        {of && (pane === main || caseWarning(pane, main)) && <span class="slide-case">{caseName(of)}</span>}
        <Heading class="slide-title" title={pane.name}>{title}</Heading>
        {own && title !== pane.name && nameSaysMore(own) && <span class="muted">{own.name}</span>}
        {otherFolder(pane, main) && <span class="muted">{otherFolder(pane, main)}</span>}
        <Chip tone="warn" text={own?.isRescanned && "Has a rescan"} />
        {rescan && <a href={`/view/${rescan.material.id}`}>Open it</a>}
        <Chip tone="bad" text={caseWarning(pane, main)} />
        <IntakeChips intake={intake} />
      </div>
      {children}
      <ViewSign pane={pane} />
      {pane.slide.value?.warnings?.map((warning) => <p class="view-sign glass muted">{warning}</p>)}
    </div>
  );
}

function TaskBar({ pane, layout }: PaneProps): Child {
  follow(pane.editor);
  const { task } = layout;
  return task && <div class="task-bar glass"><span role="status">{task.instruction}</span><Button onClick={task.stop}>Stop</Button></div>;
}

function Landmarks({ pane: { viewer, landmarks } }: { pane: Pane }): Child {
  follow(viewer);
  const onScreen = landmarks.value.map(([x, y]) => new DOMMatrix(viewer.transform).transformPoint({ x, y }));
  return onScreen.map(({ x, y }) => <span class="landmark" style={{ translate: `${x}px ${y}px` }} />);
}
