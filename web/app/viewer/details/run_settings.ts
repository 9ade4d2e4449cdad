// The parameters that tell a run from the others beside a slide.

import type { FormSchema, Run, Values } from "../../api/analysis_types.ts";
import { takesRegion } from "../../runs/form/region_parameter.ts";
import { fieldsOf } from "../../runs/form/schema.ts";

type Settings = Pick<Run, "pipeline" | "parameters">;

const VALUE_LENGTH_MAX = 40;

/** The title and value of each parameter that differs from its default, or from another run of the same pipeline. */
export function distinctSettings(run: Settings, all: Settings[], form: FormSchema | undefined): [string, string][] {
  const siblings = all.filter(({ pipeline }) => pipeline === run.pipeline);
  const settings: [string, string][] = [];
  for (const { name, title } of fieldsOf(form ?? {})) {
    const schema = form?.properties?.[name];
    // The run's title names its region.
    if (!schema || takesRegion(schema)) continue;
    const valueIn = (parameters: Values | undefined): unknown => parameters?.[name] ?? schema.default;
    const own = valueIn(run.parameters);
    const others = [schema.default, ...siblings.map(({ parameters }) => valueIn(parameters))];
    if (others.some((other) => JSON.stringify(other) !== JSON.stringify(own))) settings.push([title, valueText(own)]);
  }
  return settings;
}

function valueText(value: unknown): string {
  if (value === undefined) return "not set";
  if (typeof value === "boolean") return value ? "yes" : "no";
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return text.length > VALUE_LENGTH_MAX ? `${text.slice(0, VALUE_LENGTH_MAX)}…` : text;
}
