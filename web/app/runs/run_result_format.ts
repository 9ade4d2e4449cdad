// Formats the results of built-in and installed pipelines for display.

import type { Values } from "../api/analysis_types.ts";
import { area, count, percent } from "../format.ts";
import { regionName, regionOf } from "./form/region_parameter.ts";
import { pipelineTitle } from "./run_format.ts";

export interface Finding {
  label: string;
  value: string;
}

/** A colour in an overlay, and its meaning. */
export interface LegendClass {
  /** `#rrggbb` */
  colour: string;
  label: string;
}

const SHOWN_MAX = 8;
/** Keys that describe the method or the overlay rather than a result. */
const HIDDEN_KEYS = new Set(["width", "height", "level", "threshold", "blurred_below", "mask", "overlay", "legend", "intended_use", "weak", "moderate", "strong"]);

/** Labels for the built-in pipelines' keys that are not self-explanatory. */
const NAMES: Record<string, string> = {
  fraction: "tissue",
  tissue_fraction: "tissue",
  tissue_mm2: "tissue area",
  fat_mm2: "fat",
  measured_mm2: "measured",
  nuclei_per_mm2: "per mm²",
  region_mm2: "region",
  positive_percent: "positive",
  positive: "positive cells",
  negative: "negative cells",
  h_score: "H-score",
};
/** The most important keys. A result's keys are not in the author's order. */
const FIRST = ["positive_percent", "h_score", "hot_spot", "cells", "positive", "negative", "patches", "fraction", "tissue_fraction", "nuclei", "nuclei_per_mm2", "sharp", "blurred", "haematoxylin", "eosin", "tissue_mm2"];

/** Figures of a region must not be taken for those of the whole slide. */
export function resultTitle({ pipeline, parameters }: { pipeline: string; parameters?: Values }): string {
  return `${pipelineTitle(pipeline)}${regionOf(parameters) ? ` in ${regionName(parameters) || "a region"}` : ""}`;
}

/** Sorts the most important keys first, and those that describe the method last. */
export function compareResultKeys(a: string, b: string): number {
  const rank = (key: string): number => (FIRST.includes(key) ? FIRST.indexOf(key) : FIRST.length + Number(HIDDEN_KEYS.has(key)));
  return rank(a) - rank(b);
}

/** Returns a result's displayable values, most important first. */
export function findings(result: Values | undefined): Finding[] {
  const entries = Object.entries(result ?? {}).filter(([key]) => !HIDDEN_KEYS.has(key));
  const sorted = entries.sort(([a], [b]) => compareResultKeys(a, b));
  const figures = sorted.flatMap(([key, value]) => (key === "fat_mm2" && value === 0 ? [] : toFindings(key, value)));
  return [...figures.slice(0, SHOWN_MAX), ...leftOut(result)];
}

/** The areas that a built-in analysis has not measured. */
function leftOut(result: Values | undefined): Finding[] {
  const method = result?.["method"] as Values | null | undefined;
  const kinds = result?.["fat_mm2"] === undefined ? ["ink", "debris", "fat"] : ["ink", "debris"];
  return kinds.flatMap((kind) => {
    const mm2 = method?.[`${kind}_mm2`];
    return typeof mm2 === "number" && mm2 > 0 ? [{ label: `${kind} left out`, value: area(mm2) }] : [];
  });
}

/** The first two findings on one line: 34.2 % tissue · 12.3 mm² */
export function headline(result: Values | undefined): string {
  if (warningsOf(result).length > 0) return "Check the input";
  const found = findings(result);
  const [first] = found;
  const texts = found.map(({ label, value }, index) => {
    // Omit the label of an area that follows the fraction of the same thing.
    const isSame = index > 0 && first !== undefined && label === `${first.label} area`;
    return isSame ? value : `${value} ${label}`;
  });
  return texts.slice(0, 2).join(" · ");
}

/** Reasons to doubt the figures. */
export function warningsOf(result: Values | undefined): string[] {
  const warnings = result?.["warnings"];
  return Array.isArray(warnings) ? warnings.filter((text) => typeof text === "string").slice(0, SHOWN_MAX) : [];
}

export function legendOf(result: Values | undefined): LegendClass[] {
  const legend = result?.["legend"];
  if (!Array.isArray(legend)) return [];
  return (legend as Partial<LegendClass>[]).flatMap(({ colour, label }) => {
    return typeof colour === "string" && /^#[0-9a-f]{6}$/i.test(colour) && typeof label === "string"
      ? [{ colour, label }]
      : [];
  });
}

function toFindings(key: string, value: unknown): Finding[] {
  const label = NAMES[key] ?? key.replaceAll("_", " ");
  if (typeof value === "string" && value.length <= 80) return [{ label, value }];
  if (typeof value === "boolean") return [{ label, value: value ? "yes" : "no" }];
  // { "haematoxylin": { "share": 0.4, "mean": 0.31, … } }
  if (typeof value === "object" && value !== null) {
    const { share, positive_percent } = value as Values;
    if (typeof positive_percent === "number") return [{ label, value: percent(positive_percent / 100, 1) }];
    return typeof share === "number" ? [{ label, value: percent(share, 1) }] : [];
  }
  if (typeof value !== "number" || !Number.isFinite(value)) return [];
  return [{ label, value: formatNumber(key, value) }];
}

function formatNumber(key: string, value: number): string {
  if (key.endsWith("_percent")) return percent(value / 100, 1);
  if (key.endsWith("_per_mm2")) return count(value);
  if (key.endsWith("_mm2")) return area(value);
  const isFraction = /(^|_)(fraction|share|sharp|blurred|ratio)$/.test(key) && value >= 0 && value <= 1;
  if (isFraction) return percent(value, 1);
  return Number.isInteger(value) ? count(value) : String(Number(value.toPrecision(4)));
}
