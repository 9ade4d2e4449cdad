// Keeps the results of a pane's slide up to date. The server says which they are, and which are outdated.

import { warningsOf } from "../../runs/run_result_format.ts";
import { runs, store } from "../../services.ts";
import { whenChanged } from "../../signals.ts";
import type { Pane } from "./pane.tsx";

export function followResults({ viewer, overlays }: Pane): void {
  /** What the results depend on, as of the last request. */
  let asked = "";
  const load = async (): Promise<void> => {
    const { slide } = viewer;
    // A guest has no runs.
    if (!slide || !store.state.runs) return;
    const done = runs.on(slide.id).filter((run) => run.state === "done");
    const circumstances = [slide.id, slide.corrected_mpp, store.state.annotationEvents, done.length].join();
    if (circumstances === asked) return;
    asked = circumstances;
    try {
      await runs.loadResultsOf(slide.id);
      for (const overlay of overlays.active.values()) {
        const id = overlay.source.key.split("/")[0] ?? "";
        const run = await runs.reload(id);
        overlays.change(overlay, { source: { ...overlay.source, warnings: warningsOf(run.result) } });
      }
    } catch {
      // The cluster poll reports outages, and the next change asks again.
    }
  };
  whenChanged(viewer.slideRevision, () => {
    asked = "";
    void load();
  });
  store.watch(["runs", "annotationEvents"], () => void load());
}
