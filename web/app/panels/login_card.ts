// The login form, for a name and password or a token.

import { getRegistration, logIn, logInWithToken } from "../api/account_requests.ts";
import { asProblem } from "../api/problem.ts";
import { takeLoginMessage } from "../api/session.ts";
import { h, setVisible, setText } from "../dom.ts";
import { icon } from "../icons.ts";
import { openAccountCard } from "./account_dialog.ts";
import { type Step, createStep, forgottenStep } from "./account_dialog_steps.ts";

export function loginCard(): HTMLElement {
  const name = h("input", { name: "name", "aria-label": "Name", autocomplete: "username", placeholder: "Name", required: true });
  const password = h("input", {
    name: "password",
    type: "password",
    "aria-label": "Password",
    autocomplete: "current-password",
    placeholder: "Password",
    required: true,
  });
  const enter = h("button", { class: "button primary" }, "Log in");
  const errorText = h("p", { class: "error-text refused", role: "alert" });
  setVisible(errorText, false);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    enter.disabled = true;
    try {
      await logIn(name.value, password.value);
      location.reload();
    } catch (thrown) {
      const { title, remedy } = asProblem(thrown, location.origin);
      setText(errorText, `${title}. ${remedy}`);
      setVisible(errorText, true);
      enter.disabled = false;
      password.select();
    }
  };

  const token = h("input", { type: "password", "aria-label": "Token", autocomplete: "off", placeholder: "Token", required: true });
  token.pattern = " *[!-~]+ *"; // Other characters cannot be sent in a header.
  const use = (event: SubmitEvent): void => {
    event.preventDefault();
    logInWithToken(token.value.trim());
    location.reload();
  };
  const message = takeLoginMessage();
  return h(
    "div",
    { class: "card-large problem" },
    h("div", { class: "emblem" }, icon("slide")),
    h("h1", {}, "Log in"),
    message && h("p", {}, message),
    h("form", { class: "login", onsubmit: (event: SubmitEvent) => void submit(event) }, name, password, enter),
    errorText,
    accountLinks(),
    h(
      "details",
      { class: "with-token" },
      h("summary", {}, "Use an access token"),
      h("form", { class: "token", onsubmit: use }, token, h("button", { class: "button" }, "Use token")),
    ),
  );
}

/** Links for registration and password reset, if the cluster offers them. */
function accountLinks(): HTMLElement {
  const element = h("div", { class: "login-links" });
  const add = (label: string, step: Step): void =>
    element.append(h("button", { type: "button", class: "link-button", onclick: () => openAccountCard(step) }, label));
  const fill = async (): Promise<void> => {
    const registration = await getRegistration();
    if (registration.password_reset) add("Forgotten your password?", forgottenStep());
    else element.append(h("span", {}, "Forgotten your password? Ask an administrator."));
    const create = createStep(registration);
    if (create) add("Create an account", create);
  };
  fill().catch(() => undefined); // Logging in works without these links.
  return element;
}
