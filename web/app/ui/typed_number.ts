// Reads a number as people and spreadsheets write it.

const NUMBER = /^[+-]?(\d+([.,]\d*)?|[.,]\d+)(e[+-]?\d+)?$/i;

export function isNumber(text: string): boolean {
  return NUMBER.test(text);
}

/** Accepts a decimal point or a decimal comma. */
export function parseNumber(text: string): number | undefined {
  return isNumber(text.trim()) ? Number(text.replace(",", ".")) : undefined;
}
