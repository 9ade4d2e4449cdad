// Tells text from commands. People type before a field has the focus, and barcode readers type wherever it is.

/** Keys that follow each other within this time are one text. */
const PAUSE_MS = 1_500;
/** The time in which a further key shows that a letter was the beginning of a text. */
const ALONE_MS = 1_000;
/** Fewer may be the keys of a panel and a tool. */
const WORD_LENGTH_MIN = 3;
const CONTINUING_KEYS = [" ", "Enter", "Tab", "Backspace"];

let lastKeyAtMs = -Infinity;
/** A busy page handles a key long after it was pressed. */
let lastHandledAtMs = -Infinity;
/** The keys of the latest text. */
let length = 0;
/** The letters and digits among them, since the view was last moved. */
let letters = 0;
let inputs = 0;
let isStray = false;

export function isCharacter({ key, ctrlKey, metaKey, altKey }: KeyboardEvent): boolean {
  // AltGr is Ctrl with Alt.
  return /^(\S|Dead|Process)$/u.test(key) && !metaKey && (!ctrlKey || altKey);
}

export function endText(): void {
  length = 0;
  letters = 0;
  isStray = false;
}

window.addEventListener("pointerdown", endText, true);
window.addEventListener(
  "keydown",
  (event) => {
    inputs += 1;
    if (event.timeStamp - lastKeyAtMs > PAUSE_MS || event.key === "Escape") endText();
    if (event.key.startsWith("Arrow")) letters = 0;
    if (isCharacter(event) && /[\p{L}\p{N}]/u.test(event.key)) letters += 1;
    if (isCharacter(event) || (length > 0 && CONTINUING_KEYS.includes(event.key))) {
      length += 1;
      lastKeyAtMs = event.timeStamp;
      lastHandledAtMs = performance.now();
    }
  },
  true,
);

/** Whether the latest key was part of a text. */
export function isTyping(): boolean {
  return length > 1 && performance.now() - lastHandledAtMs <= PAUSE_MS;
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

/** Each character of P26-01234 is a command, and its Enter would set a point. */
export function endsWord({ key }: KeyboardEvent): boolean {
  return letters >= WORD_LENGTH_MIN && ["Enter", "Backspace"].includes(key);
}

/** For keys that the page has not seen. */
export function assumeText(): void {
  length += 1;
  lastKeyAtMs = performance.now();
}

/** A handler of `keydown` that keeps a text's space or Enter from pressing a button. */
export function ignoreTypedPress(event: KeyboardEvent): void {
  if (isTyping() && [" ", "Enter"].includes(event.key)) event.preventDefault();
}
