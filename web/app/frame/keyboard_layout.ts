// Finds what a key means on any keyboard layout.

/** The characters of the US layout, without and with Shift. */
const BY_POSITION: Record<string, string> = {
  BracketLeft: "[",
  BracketRight: "]",
  Minus: "-",
  Equal: "=+",
  Slash: "/?",
};

type Key = Pick<KeyboardEvent, "key" | "code" | "shiftKey" | "altKey">;

/** Returns the character of the key, and then the one that its position stands for. */
export function meaningsOf({ key, code, shiftKey, altKey }: Key): string[] {
  if (altKey || /^[a-z[\]]$/i.test(key)) return [key];
  // AZERTY has "-" on the key 6.
  if (code.startsWith("Digit") && !shiftKey) return [code.slice(-1)];
  // Greek and Hebrew have punctuation on Q and W. Elsewhere that is the sign of a Latin layout, which has all letters.
  if (/^Key[QW]$/.test(code) || (code.startsWith("Key") && !/^[ -~]$/.test(key))) {
    return [shiftKey ? code.slice(-1) : code.slice(-1).toLowerCase()];
  }
  const byPosition = BY_POSITION[code]?.[Number(shiftKey)];
  return byPosition ? [key, byPosition] : [key];
}
