// The field of a pipeline's parameter.

import type { VNode } from "preact";
import type { Child } from "../../ui/controls.tsx";
import { Labelled } from "../../ui/fields.tsx";
import type { Field, FieldKind } from "./schema.ts";

export function ParameterField({ field, text, error, set }: { field: Field; text: string; error: string | undefined; set: (text: string) => void }): Child {
  const { name, kind, title, hint, required, choices, noChoice = "–" } = field;
  const onInput = ({ currentTarget }: { currentTarget: { value: string } }): void => set(currentTarget.value);
  const options = [(!required || text === "") && <option value="">{noChoice}</option>, choices.map(({ label }, at) => <option value={at}>{label}</option>)];
  const controls: Record<FieldKind, VNode> = {
    boolean: <input type="checkbox" checked={text === "true"} onChange={(event) => set(String(event.currentTarget.checked))} />,
    choice: <select disabled={choices.length === 0} value={text} onInput={onInput}>{options}</select>,
    json: <textarea rows={3} spellcheck={false} placeholder="JSON" value={text} onInput={onInput} />,
    number: <input type="number" step={field.step} min={field.minimum} max={field.maximum} value={text} onInput={onInput} />,
    text: <input type="text" autocomplete="off" value={text} onInput={onInput} />,
  };
  return <div data-parameter={name}><Labelled title={required ? `${title} *` : title} hint={hint} error={error}>{controls[kind]}</Labelled></div>;
}
