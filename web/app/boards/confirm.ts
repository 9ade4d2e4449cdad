// A button for irreversible actions, which needs a second click to confirm.

import { h, setText } from "../dom.ts";

const ASKS_FOR_MS = 5_000;

export function confirmButton(label: string, question: string, act: () => void): HTMLButtonElement {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const button = h("button", { type: "button", class: "button" }, label);
  const rest = (): void => {
    clearTimeout(timer);
    timer = undefined;
    setText(button, label);
    button.classList.remove("danger");
  };
  button.addEventListener("click", () => {
    if (timer !== undefined) {
      rest();
      act();
      return;
    }
    setText(button, question);
    button.classList.add("danger");
    timer = setTimeout(rest, ASKS_FOR_MS);
  });
  button.addEventListener("blur", rest);
  return button;
}
