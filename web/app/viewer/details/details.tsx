// The panels on the right. They describe the active slide.

import { isAdministrator } from "../../live/identity.ts";
import { isGuest, store } from "../../services.ts";
import type { Child } from "../../ui/controls.tsx";
import type { ViewerLayout } from "../panes/viewer_layout.ts";
import { AnalysisPanel } from "./analysis_panel.tsx";
import { IntakePanel } from "./intake_panel.tsx";
import { NodesPanel } from "./nodes_panel.tsx";
import { SlidePanel } from "./slide_panel.tsx";
import { CalibrationPanel } from "./calibration_panel.tsx";
import { SourcePanel } from "./source_panel.tsx";

export function Details({ layout: { active: pane } }: { layout: ViewerLayout }): Child {
  const { slide: loaded, material } = pane.open.store.state;
  const slide = pane.described.value === loaded && loaded;
  return (
    <aside class="side" aria-label="Details">
      {slide && material && <SlidePanel key={slide.id} pane={pane} slide={slide} material={material} />}
      {slide && material && !slide.image && <IntakePanel key={`scan ${slide.id}`} pane={pane} material={material} />}
      {material && <SourcePanel material={material} />}
      {slide && !isGuest && <CalibrationPanel key={`calibration ${slide.id}`} pane={pane} slide={slide} />}
      {/* Analyses read the first image of a file. */}
      {slide && !slide.image && store.state.access !== "slide" && <AnalysisPanel pane={pane} />}
      {isAdministrator() && <NodesPanel material={material} />}
    </aside>
  );
}
