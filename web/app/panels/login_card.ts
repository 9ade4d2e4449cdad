// The login form, for a name and password or a token.

import { getRegistration, logIn } from "../api/login.ts";
import { Problem, asProblem } from "../api/problem.ts";
import { saveToken } from "../api/token.ts";
import { h, setVisible, setText } from "../dom.ts";
import { icon } from "../icons.ts";
import { openAccountCard } from "./account_card.ts";
import { type Step, createStep, forgottenStep } from "./account_steps.ts";

export function loginCard(problem: Problem): HTMLElement {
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
  const errorText = h("p", { class: "way-out refused", role: "alert" });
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
  const use = (event: SubmitEvent): void => {
    event.preventDefault();
    saveToken(token.value.trim());
    location.reload();
  };
  // Show the error for an expired session or token, but not on a first visit.
  const isNew = problem.code === "unauthorized";
  return h(
    "div",
    { class: "card-large problem", "data-code": problem.code },
    h("div", { class: "emblem" }, icon("slide")),
    h("h1", {}, "Log in"),
    !isNew && h("p", {}, `${problem.title}: ${problem.detail}`),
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
