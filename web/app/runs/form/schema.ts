// Converts a pipeline's parameter schema to form fields, and their text back to values. Validation is left to the
// server, which implements all of JSON Schema.

import type { FormSchema, ParameterSchema, Values } from "../../api/analysis_types.ts";
import { describeRegion, takesRegion } from "./region_parameter.ts";

export type FieldKind = "text" | "number" | "boolean" | "choice" | "json";

export interface Choice {
  value: unknown;
  label: string;
}

export interface Field {
  name: string;
  kind: FieldKind;
  title: string;
  /** Description and allowed range. */
  hint: string;
  required: boolean;
  /** Initial text or, for a choice, its zero-based index. */
  initial: string;
  choices: Choice[];
  /** Label of the choice that leaves the parameter out. */
  noChoice?: string;
  /** Step of a number input. */
  step?: "1" | "any";
  minimum?: number;
  maximum?: number;
}

/** An input that a parameter may name. */
export interface NamedInput {
  id: string;
  name: string;
}

/** The thresholds of an immunostain, from 1+ to 3+. By their keys, 1+ would come last. */
export const DAB_THRESHOLDS = ["dab_weak", "dab_moderate", "dab_strong"];

/** Returns the fields, required ones first. The schema's keys are not in the author's order. */
export function fieldsOf(form: FormSchema, inputs: readonly NamedInput[] = [], values: Values = {}): Field[] {
  const required = new Set(form.required);
  const fields = Object.entries(form.properties ?? {}).map(([name, schema]) => {
    if (takesRegion(schema)) return regionField(name, schema, required.has(name), values[name] ?? schema.default);
    return fieldOf(name, schema, required.has(name), inputs, values[name]);
  });
  return fields.sort((a, b) => Number(b.required) - Number(a.required) || rank(a) - rank(b));
}

function rank({ name }: Field): number {
  return DAB_THRESHOLDS.includes(name) ? DAB_THRESHOLDS.indexOf(name) : DAB_THRESHOLDS.length;
}

/** Regions are drawn on the slide, so the form only offers to use or leave out the given one. */
function regionField(name: string, schema: ParameterSchema, required: boolean, value: unknown): Field {
  const given = value !== undefined;
  return {
    name,
    kind: "choice",
    title: schema.title ?? titleFromName(name),
    hint: given ? "" : "For a part of a slide, draw an area on it and choose “Analyse this region”",
    required,
    initial: given ? "0" : "",
    choices: given ? [{ value, label: describeRegion(value) }] : [],
    noChoice: required ? "No region drawn" : "Whole slide",
  };
}

function fieldOf(
  name: string,
  schema: ParameterSchema,
  required: boolean,
  inputs: readonly NamedInput[],
  value: unknown,
): Field {
  const choices = choicesOf(schema, inputs);
  const kind = kindOf(schema, choices !== undefined);
  const { minimum, maximum, description = "" } = schema;
  const hint = [description.replace(/\.$/, ""), describeRange(schema)].filter(Boolean).join(". ");
  const given = value === undefined ? schema.default : value;
  const field: Field = {
    name,
    kind,
    title: schema.title ?? titleFromName(name),
    hint: choices?.length === 0 ? [hint, "No options available yet"].filter(Boolean).join(". ") : hint,
    required,
    initial: formatValue(kind, given, choices ?? []),
    choices: choices ?? [],
  };
  if (kind === "number") field.step = typeOf(schema) === "integer" ? "1" : "any";
  if (minimum !== undefined) field.minimum = minimum;
  if (maximum !== undefined) field.maximum = maximum;
  return field;
}

/** Parses a field's text; empty text is undefined. Invalid numbers and JSON are passed on for the server to reject. */
export function valueOf({ kind, choices }: Field, text: string): unknown {
  if (text === "") return undefined;
  switch (kind) {
    case "boolean":
      return text === "true";
    case "choice":
      return choices[Number(text)]?.value;
    case "number":
      return Number.isFinite(Number(text)) ? Number(text) : text;
    case "json":
      return fromJson(text);
    case "text":
      return text;
  }
}

export interface ValidationErrors {
  /** By the parameter's name. */
  fields: Map<string, string>;
  /** Errors that belong to no field. */
  others: string[];
}

/** Parses the server's validation errors: `parameters/threshold: 7 is greater than …; parameters: "who" is …`. */
export function parseValidationErrors(detail: string, fields: readonly Field[]): ValidationErrors {
  const errors: ValidationErrors = { fields: new Map(), others: [] };
  for (const error of detail.split(/; (?=parameters(?:\/|: ))/)) {
    const [, path = "", message = error] = /^parameters(?:\/([^:]+))?: (.*)$/s.exec(error) ?? [];
    const missing = /^"(.+)" is a required property$/.exec(message)?.[1];
    const name = missing ?? (path.split("/")[0] ?? "").replaceAll("~1", "/").replaceAll("~0", "~");
    if (fields.some((field) => field.name === name))
      errors.fields.set(name, missing === undefined ? message : "This field is required");
    else errors.others.push(error);
  }
  return errors;
}

function choicesOf({ enum: values, enumFrom }: ParameterSchema, inputs: readonly NamedInput[]): Choice[] | undefined {
  if (enumFrom === "inputs") return inputs.map(({ id, name }) => ({ value: id, label: name }));
  // The server sends `[null]` if there are no choices, because an empty enum is not a valid schema.
  const given = enumFrom === undefined ? values : values?.filter((value) => value !== null);
  return given?.map((value) => ({ value, label: typeof value === "string" ? value : JSON.stringify(value) }));
}

function kindOf(schema: ParameterSchema, hasChoices: boolean): FieldKind {
  if (hasChoices) return "choice";
  const type = typeOf(schema);
  if (type === "integer" || type === "number") return "number";
  if (type === "boolean") return "boolean";
  return type === "string" || type === undefined ? "text" : "json";
}

function typeOf({ type }: ParameterSchema): string | undefined {
  return Array.isArray(type) ? type.find((one) => one !== "null") : type;
}

function formatValue(kind: FieldKind, value: unknown, choices: readonly Choice[]): string {
  if (kind === "boolean") return String(value === true);
  if (value === undefined) return "";
  if (kind === "choice") {
    const at = choices.findIndex((choice) => JSON.stringify(choice.value) === JSON.stringify(value));
    return at < 0 ? "" : String(at);
  }
  return typeof value === "string" ? value : JSON.stringify(value);
}

function describeRange({
  minimum,
  maximum,
  exclusiveMinimum: above,
  exclusiveMaximum: below,
  maxLength,
}: ParameterSchema): string {
  if (minimum !== undefined && maximum !== undefined) return `${minimum} to ${maximum}`;
  const parts = [
    minimum !== undefined && `at least ${minimum}`,
    above !== undefined && `above ${above}`,
    maximum !== undefined && `at most ${maximum}`,
    below !== undefined && `below ${below}`,
    maxLength !== undefined && `at most ${maxLength} characters`,
  ];
  const text = parts.filter((part) => part !== false).join(", ");
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** `min_size` is "Min size". */
function titleFromName(name: string): string {
  const text = name.replace(/[_-]+/g, " ").trim();
  return text.charAt(0).toUpperCase() + text.slice(1);
}

function fromJson(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return text;
  }
}
