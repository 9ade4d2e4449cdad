// The parts of a legend for shapes: their numbers, what is loading, and the measurements of a clicked one.

import { count, plural } from "../../format.ts";
import { toHex } from "../../pixels/adjustment.ts";
import { DEFAULT_COLOUR } from "../../shapes/annotation.ts";
import { type Child, Facts, IconButton, Swatch } from "../../ui/controls.tsx";
import type { FetchedShapes } from "./fetched_shapes.ts";

const CLASSES_MAX = 12;
const STATES = {
  loading: "Loading the shapes in view …",
  retrying: "Shapes are missing. Trying again …",
  outlines: "Click a shape to see its values.",
  dots: "Dots are samples. Zoom in for all.",
};

export function shapeRows({ counts, colours }: FetchedShapes): Child {
  if (!counts) return null;
  const named = counts.classes
    .map((shapeClass, nth) => ({ ...shapeClass, swatch: toHex(colours[nth] ?? DEFAULT_COLOUR) }))
    .filter(({ name, shapes }) => name !== "" && shapes > 0);
  return (
    <>
      <li>{plural(counts.shapes, "shape")}</li>
      {named.slice(0, CLASSES_MAX).map(({ name, shapes, swatch }) => (
        <li key={name}>
          <Swatch colour={swatch} />
          {`${name}: ${count(shapes)}`}
        </li>
      ))}
      {named.length > CLASSES_MAX && <li>and {count(named.length - CLASSES_MAX)} more</li>}
      {counts.left_out > 0 && <li>{plural(counts.left_out, "object")} without a shape</li>}
    </>
  );
}

export function shapeState(shapes: FetchedShapes | undefined): Child {
  const state = shapes?.state ?? "loading";
  const isReading = shapes?.percentRead !== undefined && state !== "retrying";
  return (
    <p class="shape-state" data-state={state}>
      {isReading ? `Reading the file: ${shapes.percentRead} % …` : STATES[state]}
    </p>
  );
}

export function chosenShape(shapes: FetchedShapes): Child {
  const { chosen } = shapes;
  if (!chosen) return null;
  return (
    <section class="chosen-shape" aria-label="Clicked shape" aria-live="polite">
      <div class="control-row">
        <strong>{shapes.counts?.classes[chosen.class]?.name || "Shape"}</strong>
        <IconButton icon="close" label="Close the shape's values" onClick={() => shapes.choose(undefined)} />
      </div>
      <Facts kind="" of={chosen.measurements as [string, string][]} />
      {!chosen.has_all_measurements && <p>The file has too many measurements to show. Download it to see them.</p>}
      {chosen.has_all_measurements && chosen.measurements.length === 0 && <p>It has no measurements.</p>}
    </section>
  );
}
