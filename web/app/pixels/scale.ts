// Scale bar and magnification calculations.

/** A bar of a round length. */
export interface Bar {
  /** Length on the slide in micrometres: 1, 2 or 5 times a power of ten. */
  micrometres: number;
  /** Length on the screen in CSS pixels, at most the requested maximum. */
  widthPx: number;
}

/** Returns the longest round length that fits. `micrometresPerPx` refers to screen pixels. */
export function scaleBar(micrometresPerPx: number, widthPxMax: number): Bar | undefined {
  const longest = micrometresPerPx * widthPxMax;
  if (!Number.isFinite(longest) || longest <= 0) return undefined;
  const power = 10 ** Math.floor(Math.log10(longest));
  // Allow for rounding: 10 ** -2 * 5 is not exactly 0.05.
  const step = [5, 2, 1].find((candidate) => candidate * power <= longest * (1 + 1e-9)) ?? 1;
  return { micrometres: step * power, widthPx: (step * power) / micrometresPerPx };
}

/** Common objective powers. */
const OBJECTIVES = [1, 2.5, 5, 10, 20, 40, 60, 100];

/**
 * Returns the magnification at 1:1 zoom: the scanner's value, or an estimate from the pixel size (0.25 µm is 40×), or
 * undefined.
 */
export function nativeMagnification(objectivePower?: number, mpp?: number): number | undefined {
  if (objectivePower !== undefined && objectivePower > 0) return objectivePower;
  if (mpp === undefined || !(mpp > 0)) return undefined;
  const estimate = 10 / mpp;
  const near = OBJECTIVES.find((objective) => Math.abs(objective - estimate) / objective < 0.15);
  return near ?? estimate;
}

/** One button of the magnification row. */
export interface Step {
  label: string;
  /** Screen pixels per pixel of level 0. */
  zoom: number;
}

/** Returns the steps between `fitZoom` (the whole slide) and 1:1. */
export function magnificationSteps(native: number | undefined, fitZoom: number): Step[] {
  if (native === undefined) {
    const ratios: [number, string][] = [[1 / 16, "1:16"], [1 / 4, "1:4"], [1, "1:1"]];
    return ratios.map(([zoom, label]) => ({ zoom, label })).filter((step) => step.zoom > fitZoom * 1.05);
  }
  const powers = [1, 5, 10, 20, 40, 60, 100].filter((power) => power <= native * 1.01);
  if (powers.at(-1) !== native && !powers.some((power) => Math.abs(power - native) / native < 0.02)) powers.push(native);
  const steps = powers.map((power) => ({ label: `${Math.round(power * 10) / 10}×`, zoom: power / native }));
  return steps.filter((step) => step.zoom > fitZoom * 1.05);
}
