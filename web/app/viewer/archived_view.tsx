// Shows the overview of an archived slide, and the progress of its restore.

import OpenSeadragon from "openseadragon";
import { useLayoutEffect, useRef } from "preact/hooks";
import { loadPreview, startRestore } from "../api/archive.ts";
import type { Material } from "../api/types.ts";
import { materialState } from "../files/material_state.ts";
import { fileSize } from "../format.ts";
import { api } from "../services.ts";
import { ActionButton } from "../ui/actions.tsx";
import { type Child, ProgressBar } from "../ui/controls.tsx";
import { fileName } from "../ui/privacy.ts";

export function ArchivedView({ material }: { material: Material }): Child {
  const overview = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const abort = new AbortController();
    // The status already tells why an archive fails.
    showOverview(material.id, overview.current!, abort.signal).catch(() => undefined);
    return () => abort.abort();
  }, []);
  return (
    <div class="archived-view">
      <div class="archived-status">
        <h1>{fileName(material)}</h1>
        <p aria-live="polite">{describe(material)}</p>
        <ProgressBar value={materialState(material).progress} />
        {material.archive?.state === "archived" && <ActionButton label="Restore from the archive" run={() => startRestore(api, material.id)} />}
      </div>
      <div ref={overview} class="archived-overview" />
    </div>
  );
}

function describe(material: Material): string {
  if (material.archive?.state !== "restoring") return "This file is in the archive.";
  if (material.archive.failing) return "The archive cannot be read at the moment. The restore continues when it can. Tell an administrator.";
  return `Restoring ${fileSize(material)} from the archive: ${material.archive.percent ?? 0} %. It opens here when that is done.`;
}

async function showOverview(id: string, element: HTMLElement, signal: AbortSignal): Promise<void> {
  const image = await loadPreview(api, id, "overview", signal);
  if (!image) return;
  if (signal.aborted) return URL.revokeObjectURL(image.src);
  const viewer = OpenSeadragon({ element, drawer: "canvas", showNavigationControl: false, maxZoomPixelRatio: 2, tileSources: { type: "image", url: image.src } });
  viewer.canvas.role = "img";
  viewer.canvas.ariaLabel = "Overview in low resolution";
  signal.onabort = () => {
    viewer.destroy();
    URL.revokeObjectURL(image.src);
  };
}
