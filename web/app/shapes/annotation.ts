// An annotation is a GeoJSON feature in level-0 pixels, with the properties that QuPath uses.

import { fromHex, type Rgb, toHex } from "../pixels/adjustment.ts";
import type { Point } from "./point.ts";

export type Geometry = { isEllipse?: boolean; plane?: { z?: number; t?: number } } & (
  | { type: "Point"; coordinates: Point }
  | { type: "MultiPoint"; coordinates: Point[] }
  | { type: "LineString"; coordinates: Point[] }
  | { type: "MultiLineString"; coordinates: Point[][] }
  | { type: "Polygon"; coordinates: Point[][] }
  | { type: "MultiPolygon"; coordinates: Point[][][] }
);

/** A class has a `name`, or several `names` if it is derived ("Tumor: Positive"). */
export interface Classification {
  name?: string;
  names?: string[];
  color?: Rgb | undefined;
}

export interface Properties {
  objectType: string;
  name?: string | undefined;
  /** Overrides the colour of the class. */
  color?: Rgb | undefined;
  classification?: Classification | undefined;
  metadata?: Record<string, unknown> | undefined;
  /** Set for a shape of an overlay whose corners are not all here, so that it cannot be measured. */
  isSimplified?: boolean;
  /** Measurements and other imported properties are exported unchanged. */
  [other: string]: unknown;
}

/** Never changed in place: an edit makes a new object with the same id. */
export interface Annotation {
  readonly type: "Feature";
  /** A UUID. */
  readonly id: string;
  readonly geometry: Geometry;
  /** The nucleus of a QuPath cell. */
  readonly nucleusGeometry?: Geometry;
  readonly properties: Readonly<Properties>;
}

/** The metadata key of an annotation's description in QuPath. */
export const COMMENT = "ANNOTATION_DESCRIPTION";
/** The metadata key that tells an angle from other lines of three points. */
export const SHAPE = "microtome.shape";
/** The metadata key with which QuPath makes a line an arrow: `>` at its end, `<` at its start, or both. */
export const ARROWHEAD = "arrowhead";
/** Contrasts with pink, violet and brown. */
export const DEFAULT_COLOUR: Rgb = [0, 163, 122];
export const CLASS_COLOURS = ["#e02020", "#0a64ff", "#f2b800", "#00b8d4", "#ff7a00", "#64c800", "#101014", "#8a5a2b"];
const USUAL_CLASSES = [/^(tumou?r|positive)$/, /^negative$/];

/** A class without a colour gets one from its name, so that it looks the same whether it is drawn or imported. */
export function classColour(classification: Classification | undefined): Rgb {
  if (classification?.color || !classification?.name) return classification?.color ?? DEFAULT_COLOUR;
  const name = classification.name.toLowerCase();
  const usual = USUAL_CLASSES.findIndex((pattern) => pattern.test(name));
  const sum = [...name].reduce((total, letter) => total + letter.charCodeAt(0), 0);
  return fromHex(CLASS_COLOURS.at(usual >= 0 ? usual : -1 - (sum % (CLASS_COLOURS.length - USUAL_CLASSES.length))) ?? "");
}

/** Avoids `crypto.randomUUID`, which pages served over plain HTTP do not have. */
export function newId(): string {
  const hex = Array.from(crypto.getRandomValues(new Uint32Array(4)), (word) => word.toString(16).padStart(8, "0")).join("");
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-8${hex.slice(17, 20)}-${hex.slice(20)}`;
}

/** Empty for an annotation without a class. */
export function classOf({ properties: { classification } }: Annotation): string {
  return classification?.name ?? classification?.names?.join(": ") ?? "";
}

export function colourOf({ properties }: Annotation): string {
  return toHex(properties.color ?? classColour(properties.classification));
}

export function commentOf({ properties }: Annotation): string {
  const comment = properties.metadata?.[COMMENT];
  return typeof comment === "string" ? comment : "";
}

export function withProperties(annotation: Annotation, changes: Partial<Properties>): Annotation {
  return { ...annotation, properties: { ...annotation.properties, ...changes } };
}

/** This user's version of an annotation that somebody else has changed at the same time. */
export function conflictingCopy(annotation: Annotation): Annotation {
  return withProperties({ ...annotation, id: newId() }, { name: `${annotation.properties.name ?? ""} (conflicting copy)`.trim() });
}
