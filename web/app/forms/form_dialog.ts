// Modal dialogs for forms, confirmations and messages.

import { problemText } from "../api/problem.ts";
import { type Child, h, setText } from "../dom.ts";
import { icon } from "../icons.ts";
import type { Input } from "./dialog_fields.ts";

interface DialogOptions {
  title: string;
  body: Child[];
  footer?: Child[];
  wide?: boolean;
  onSubmit?: () => void;
}

export function openDialog(options: DialogOptions): { close: () => void; closed: Promise<void> } {
  const { title, body, footer, wide, onSubmit } = options;
  const close = (): void => dialog.close();
  const closeButton = h("button", { type: "button", class: "tool", "aria-label": "Close", onclick: close }, icon("close"));
  const form = h(
    "form",
    {},
    h("header", { role: "none" }, h("h1", {}, title), closeButton),
    h("div", { class: "dialog-body" }, ...body),
    footer && h("footer", { role: "none" }, ...footer),
  );
  const dialog = h("dialog", { class: `dialog ${wide ? "wide" : "narrow"}`, "aria-label": title }, form);
  form.onsubmit = (event) => {
    event.preventDefault();
    onSubmit?.();
  };
  form.onclick = ({ target }) => {
    if ((target as Element).closest("a[href^='/']")) close();
  };
  window.addEventListener("popstate", close);
  const closed = new Promise<void>((resolve) => {
    dialog.onclose = () => {
      window.removeEventListener("popstate", close);
      dialog.remove();
      resolve();
    };
  });
  document.body.append(dialog);
  dialog.showModal();
  form.querySelector<HTMLElement>("input, select")?.focus();
  return { close, closed };
}

interface FormOptions<Values, Result> {
  title: string;
  /** Paragraphs above the fields. */
  text?: Child[];
  fields?: { [Name in keyof Values]: Input<Values[Name]> };
  /** The button's label. */
  action: string;
  /** Whether the action cannot be undone. */
  danger?: boolean;
  send: (values: Values) => Promise<Result>;
}

/** Stays open while `send` fails. Resolves to its result, or to undefined if the user cancels. */
export async function openForm<Values, Result>(options: FormOptions<Values, Result>): Promise<Result | undefined> {
  const { title, text = [], fields = {}, action, danger, send } = options;
  const inputs = Object.entries<Input<unknown>>(fields);
  const error = h("p", { class: "error-text", role: "alert" });
  const button = h("button", { class: `button ${danger ? "danger" : "primary"}` }, action);
  let result: Result | undefined;
  let sending: Promise<void> | undefined;
  const submit = async (): Promise<void> => {
    button.ariaDisabled = "true";
    setText(error, "");
    try {
      result = await send(Object.fromEntries(inputs.map(([name, input]) => [name, input.read()])) as Values);
      close();
    } catch (thrown) {
      if (!error.isConnected) return showError(title, thrown);
      setText(error, problemText(thrown));
      error.scrollIntoView({ block: "nearest" });
      button.ariaDisabled = null;
    }
  };
  const { close, closed } = openDialog({
    title,
    body: [...text.map(paragraph), ...inputs.map(([, input]) => input.element), error],
    footer: [h("button", { type: "button", class: "button", onclick: () => close() }, "Cancel"), button],
    onSubmit: () => void (sending ??= submit().finally(() => (sending = undefined))),
  });
  await closed;
  // Closing the dialog does not take back a request, and its result may be shown only once.
  await sending;
  return result;
}

/** Asks before an action that cannot be undone. */
export function confirm<Result>(title: string, text: string, action: string, send: () => Promise<Result>): Promise<Result | undefined> {
  return openForm({ title, text: [text], action, danger: true, send });
}

export function showMessage(title: string, ...text: Child[]): Promise<void> {
  return openDialog({ title, body: text.map(paragraph) }).closed;
}

export function showError(title: string, thrown: unknown): Promise<void> {
  return showMessage(title, h("p", { class: "error-text", role: "alert" }, problemText(thrown)));
}

/** Shows a token or link that the server returns only once. */
export function showSecret(title: string, secret: string): Promise<void> {
  const field = h("input", { readonly: true, value: secret, "aria-label": title, onfocus: () => field.select() });
  const status = h("p", { class: "muted", role: "status" });
  const copy = (): void => {
    field.select();
    // `navigator.clipboard` does not exist on plain HTTP.
    setText(status, document.execCommand("copy") ? "Copied." : "Copy the selected text with the keyboard.");
  };
  return openDialog({
    title,
    body: [paragraph("Copy it now. It is shown only once."), h("div", { class: "field" }, field)],
    footer: [status, h("button", { type: "button", class: "button primary", onclick: copy }, "Copy")],
  }).closed;
}

function paragraph(content: Child): Child {
  return typeof content === "string" ? h("p", {}, content) : content;
}
