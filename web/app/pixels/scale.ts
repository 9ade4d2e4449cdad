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

/** Returns the magnification at 1:1 zoom, where 0.5 µm is 20×. One objective gives other pixel sizes with other cameras. */
export function nativeMagnification(objectivePower?: number, mpp?: number): number | undefined {
  if (mpp === undefined || !(mpp > 0)) return objectivePower || undefined;
  const estimate = 10 / mpp;
  // A difference that nobody sees is not worth resampling every pixel.
  const near = OBJECTIVES.find((objective) => Math.abs(objective - estimate) / objective < 0.012);
  return near ?? estimate;
}

/** One button of the magnification row. */
export interface Step {
  label: string;
  /** Screen pixels per pixel of level 0. */
  zoom: number;
  /** Whether this is more than the scanner resolved. */
  enlarged: boolean;
}

/** The magnifications of the keys 1 to 6, on every slide. */
export const POWERS = [1, 2, 5, 10, 20, 40];
/** The same keys on slides without a scale. */
const RATIOS = [32, 16, 8, 4, 2, 1];

/** Returns the fixed steps, and the scan's own magnification if it is above them. */
export function magnificationSteps(native: number | undefined): Step[] {
  if (native === undefined) return RATIOS.map((ratio) => ({ label: `1:${ratio}`, zoom: 1 / ratio, enlarged: false }));
  const powers = native > Math.max(...POWERS) * 1.25 ? [...POWERS, native] : POWERS;
  return powers.map((power) => ({ label: `${Math.round(power)}×`, zoom: power / native, enlarged: isEnlarged(power / native) }));
}

export function isEnlarged(zoom: number): boolean {
  return zoom > 1.1;
}

/** Micrometres per pixel of level 0, across and down. */
export type PixelSize = [number, number];

/** Pixels count as square if the file states only one side. */
export function pixelSize(slide: { mpp_x?: number; mpp_y?: number } | undefined): PixelSize | undefined {
  const [across, down] = [slide?.mpp_x || slide?.mpp_y, slide?.mpp_y || slide?.mpp_x];
  return across && down ? [across, down] : undefined;
}

/** Micrometres per pixel of level 0 along the screen's horizontal, in a view rotated by `degrees`. */
export function horizontalPixelSize([across, down]: PixelSize, degrees: number): number {
  const radians = (degrees * Math.PI) / 180;
  return Math.hypot(across * Math.cos(radians), down * Math.sin(radians));
}
