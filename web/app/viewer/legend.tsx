// The legends of a slide's overlays: results, colours and opacity.

import { Warnings } from "../runs/run_parts.tsx";
import type { LegendClass } from "../runs/run_result_format.ts";
import { type Child, Facts, IconButton, Swatch } from "../ui/controls.tsx";
import { follow } from "../ui/hooks.ts";
import type { Pane } from "./panes/pane.tsx";
import { MASK_COLOURS, type Overlay, type Overlays } from "./overlays/overlays.ts";
import { chosenShape, shapeRows, shapeState } from "./overlays/shape_legend.tsx";

/** On a small screen the legend would hide the slide. */
const NARROW = "(max-width: 700px)";

export function Legend({ pane: { overlays } }: { pane: Pane }): Child {
  follow(overlays);
  return overlays.active.size > 0 && <section class="legend glass" aria-label="Overlays">{[...overlays.active.values()].map((overlay) => legendCard(overlay, overlays))}</section>;
}

function legendCard(overlay: Overlay, overlays: Overlays): Child {
  const { source, source: { key, title, name }, shapes } = overlay;
  const swatch = ([label, colour]: [string, string]): Child => (
    <button class="swatch" style={{ "--swatch": colour }} aria-label={`${label} mask`} aria-pressed={colour === overlay.colour} onClick={() => overlays.change(overlay, { colour })} />
  );
  const setOpacity = (event: { currentTarget: HTMLInputElement }): void => overlays.change(overlay, { opacity: event.currentTarget.valueAsNumber / 100 });
  return (
    <article key={key} class="laid" aria-busy={!overlay.isDrawn || undefined}>
      <IconButton icon="close" label={`Hide ${title}`} onClick={() => overlays.remove(key)} />
      <details open={!matchMedia(NARROW).matches}>
        <summary>{title}</summary>
        <Warnings texts={source.warnings ?? []} />
        <Facts kind="" of={source.findings.map(({ label, value }): [string, string] => [label, value])} />
        {overlay.colour ? <div class="swatches">{Object.entries(MASK_COLOURS).map(swatch)}</div> : <ul>{shapes ? shapeRows(shapes) : source.classes.map(classRow)}</ul>}
      </details>
      {source.kind === "shapes" && shapeState(shapes)}
      <input type="range" min={5} max={100} value={Math.round(overlay.opacity * 100)} aria-label={`Opacity: ${title} ${name}`} onInput={setOpacity} />
      {shapes && chosenShape(shapes)}
    </article>
  );
}

function classRow({ colour, label }: LegendClass): Child {
  return <li><Swatch colour={colour} />{label}</li>;
}
