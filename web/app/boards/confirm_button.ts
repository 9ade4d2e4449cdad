// A button for irreversible actions, which needs a second click to confirm.

import { h, setText } from "../dom.ts";

const CONFIRM_TIMEOUT_MS = 5_000;

export function confirmButton(label: string, question: string, action: () => void): HTMLButtonElement {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const button = h("button", { type: "button", class: "button" }, label);
  const reset = (): void => {
    clearTimeout(timer);
    timer = undefined;
    setText(button, label);
    button.classList.remove("danger");
  };
  button.addEventListener("click", () => {
    if (timer !== undefined) {
      reset();
      action();
      return;
    }
    setText(button, question);
    button.classList.add("danger");
    timer = setTimeout(reset, CONFIRM_TIMEOUT_MS);
  });
  button.addEventListener("blur", reset);
  return button;
}
