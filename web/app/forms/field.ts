// Form fields with labels, hints and validation errors.

import { h, setVisible, setText } from "../dom.ts";
import { type Field, valueOf } from "./schema.ts";

let count = 0;

export type Control = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement;

/** A control with a label, a hint and an error message. */
export class LabelledControl {
  readonly element: HTMLElement;
  private readonly error = h("p", { class: "error-text" });

  constructor(
    readonly control: Control,
    title: string,
    hint = "",
  ) {
    const id = `field-${(count += 1)}`;
    control.id = id;
    this.error.id = `${id}-error`;
    this.error.setAttribute("role", "alert");
    control.setAttribute("aria-describedby", `${id}-hint ${id}-error`);
    control.addEventListener("input", () => this.setError(undefined));
    const isCheckbox = control instanceof HTMLInputElement && control.type === "checkbox";
    const label = h("label", { for: id }, title);
    const below = h("p", { class: "muted", id: `${id}-hint` }, hint);
    setVisible(below, hint !== "");
    setVisible(this.error, false);
    const parts = isCheckbox ? [h("div", { class: "checkbox-field" }, control, label)] : [label, control];
    this.element = h("div", { class: "field" }, ...parts, below, this.error);
  }

  get checked(): boolean {
    return this.control.matches(":checked");
  }

  set checked(checked: boolean) {
    if (this.control instanceof HTMLInputElement) this.control.checked = checked;
  }

  /** Shows an error, or clears it if undefined. */
  setError(error: string | undefined): void {
    setText(this.error, error ?? "");
    setVisible(this.error, error !== undefined);
    if (error === undefined) this.control.removeAttribute("aria-invalid");
    else this.control.setAttribute("aria-invalid", "true");
  }
}

/** The field of a pipeline's parameter. */
export class ParameterField extends LabelledControl {
  constructor(readonly field: Field) {
    super(controlOf(field), field.required ? `${field.title} *` : field.title, field.hint);
    this.element.dataset["parameter"] = field.name;
  }

  get text(): string {
    const { control } = this;
    if (control instanceof HTMLInputElement && control.type === "checkbox") return String(control.checked);
    return control.value.trim();
  }

  get value(): unknown {
    return valueOf(this.field, this.text);
  }
}

function controlOf({ kind, initial, choices, noChoice = "–", required, step, minimum, maximum }: Field): Control {
  switch (kind) {
    case "boolean":
      return h("input", { type: "checkbox", checked: initial === "true" });
    case "choice": {
      const none = !required || initial === "";
      const options = choices.map(({ label }, index) =>
        h("option", { value: index, selected: String(index) === initial }, label),
      );
      return h("select", { disabled: choices.length === 0 }, none && h("option", { value: "" }, noChoice), ...options);
    }
    case "json": {
      const area = h("textarea", { rows: 3, spellcheck: "false", placeholder: "JSON" });
      area.value = initial;
      return area;
    }
    case "number":
      return h("input", { type: "number", value: initial, step, min: minimum, max: maximum });
    case "text":
      return h("input", { type: "text", value: initial, autocomplete: "off" });
  }
}
