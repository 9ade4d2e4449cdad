// Tells text from commands. People type before a field has the focus, and barcode readers type wherever it is.

/** Keys that follow each other within this time are one text. */
const PAUSE_MS = 1_500;
/** The time in which a further key shows that a letter was the beginning of a text. */
const ALONE_MS = 1_000;
const CONTINUING_KEYS = [" ", "Enter", "Tab", "Backspace"];

let lastKeyAtMs = -Infinity;
/** The keys of the latest text. */
let length = 0;
let inputs = 0;
let isStray = false;

export function isCharacter({ key, ctrlKey, metaKey, altKey }: KeyboardEvent): boolean {
  // AltGr is Ctrl with Alt.
  return /^(\S|Dead|Process)$/u.test(key) && !metaKey && (!ctrlKey || altKey);
}

export function endText(): void {
  length = 0;
  isStray = false;
}

window.addEventListener("pointerdown", endText, true);
window.addEventListener(
  "keydown",
  (event) => {
    inputs += 1;
    if (event.timeStamp - lastKeyAtMs > PAUSE_MS || event.key === "Escape") endText();
    if (isCharacter(event) || (length > 0 && CONTINUING_KEYS.includes(event.key))) {
      length += 1;
      lastKeyAtMs = event.timeStamp;
    }
  },
  true,
);

/** Whether the latest key was part of a text. */
export function isTyping(): boolean {
  return length > 1 && performance.now() - lastKeyAtMs <= PAUSE_MS;
}

/** Resolves to whether the key that is being handled has no other right before or after it. */
export async function standsAlone(): Promise<boolean> {
  const before = inputs;
  if (length > 1) return false;
  await new Promise((resolve) => setTimeout(resolve, ALONE_MS));
  return inputs === before;
}

/** The rest of the present text gives no commands. */
export function markAsStray(): void {
  isStray = true;
}

export function isStrayText(event: KeyboardEvent): boolean {
  return isStray && event.timeStamp === lastKeyAtMs;
}
