// The dialog for registering, resetting a password or accepting an invitation.

import { type Link, takeLinkFromUrl } from "../api/account_requests.ts";
import { problemText } from "../api/problem.ts";
import { h, setVisible, setText } from "../dom.ts";
import { LabelledControl } from "../forms/field.ts";
import { icon } from "../icons.ts";
import { type FieldName, type Step, type Values, stepOfLink } from "./account_dialog_steps.ts";

const FIELDS: Record<FieldName, { title: string; hint?: string; type?: string; autocomplete: string }> = {
  user: { title: "Name or e-mail address", autocomplete: "username" },
  name: { title: "Name", autocomplete: "username" },
  email: { title: "E-mail address", type: "email", autocomplete: "email" },
  password: { title: "Password", type: "password", autocomplete: "current-password" },
  newPassword: { title: "New password", hint: "At least 10 characters", type: "password", autocomplete: "new-password" },
};

/** Opens the dialog for the initial link, and for links entered in the address bar later. */
export function followLinks(first: Link | undefined): void {
  const open = (link: Link | undefined): void => {
    if (link) void openLink(link);
  };
  window.addEventListener("hashchange", () => open(takeLinkFromUrl()));
  open(first);
}

async function openLink(link: Link): Promise<void> {
  try {
    openAccountCard(await stepOfLink(link));
  } catch (thrown) {
    const retry = (): Promise<Step> => stepOfLink(link);
    openAccountCard({ title: "The link cannot be opened", text: problemText(thrown), action: "Try again", run: retry });
  }
}

export function openAccountCard(first: Step): void {
  document.querySelector(".account")?.remove();
  let step = first;
  const title = h("h1", { id: "account-title" });
  const text = h("p", { id: "account-text" });
  const form = h("form", { class: "dialog-body" });
  const close = h("button", { type: "button", class: "tool", "aria-label": "Close", onclick: () => dialog.close() }, icon("close"));
  const dialog = h(
    "dialog",
    { class: "dialog account", "aria-labelledby": "account-title", "aria-describedby": "account-text" },
    h("header", {}, h("div", { "aria-live": "polite" }, title, text), close),
    form,
  );
  dialog.addEventListener("close", () => {
    dialog.remove();
    if (step.loggedIn) location.reload();
  });

  const show = (next: Step): void => {
    step = next;
    setText(title, next.title);
    setText(text, next.text);
    form.replaceChildren(...build(next));
    form.querySelector<HTMLElement>("input:placeholder-shown, .primary")?.focus();
  };

  const build = ({ fields = [], values = {}, action, run, other }: Step): Node[] => {
    const inputs = fields.map((name) => {
      const { title, hint, type = "text", autocomplete } = FIELDS[name];
      // When registering without a link, the address is needed only for password resets.
      const optional = name === "email" && fields.length > 1;
      const input = h("input", { name, type, autocomplete, value: values[name], placeholder: " ", required: !optional });
      return { name, input, element: new LabelledControl(input, optional ? `${title} (optional)` : title, hint).element };
    });
    const errorText = h("p", { class: "error-text", role: "alert" });
    const submit = h("button", { class: "button primary" }, action);
    form.onsubmit = (event) => {
      event.preventDefault();
      if (!run) return dialog.close();
      const typed = inputs.map(({ name, input }) => [name, name.endsWith("assword") ? input.value : input.value.trim()]);
      submit.disabled = true;
      setText(errorText, "");
      run(Object.fromEntries(typed) as Values).then(show, (thrown) => {
        setText(errorText, problemText(thrown));
        submit.disabled = false;
        submit.focus(); // A disabled button loses the focus.
      });
    };
    const passwords = inputs.filter(({ name }) => name === "newPassword").map(({ input }) => input);
    const reveal = h("input", { type: "checkbox", id: "account-reveal" });
    reveal.onchange = () => passwords.forEach((input) => (input.type = reveal.checked ? "text" : "password"));
    const revealing = h("div", { class: "checkbox-field" }, reveal, h("label", { for: reveal.id }, "Show the password"));
    setVisible(revealing, passwords.length > 0);
    const others = other && h("button", { type: "button", class: "link-button", onclick: () => show(other.open()) }, other.label);
    return [...inputs.map(({ element }) => element), revealing, errorText, submit, ...(others ? [others] : [])];
  };

  document.body.append(dialog);
  dialog.showModal();
  show(first);
}
