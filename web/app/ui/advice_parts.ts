// Finds the commands and the manual's pages in a server's advice, which is written for a terminal.

import { plainWords } from "../format.ts";

export type AdvicePart =
  | { kind: "text"; text: string }
  /** `words` are those after `microtome`. */
  | { kind: "command"; words: string[] }
  | { kind: "manual"; page: string }
  /** `text` is a section of the configuration, such as `[alerts]`. */
  | { kind: "settings"; text: string }
  /** The words "add a node". */
  | { kind: "add_node"; text: string };

/** Other quotations are matched too, so that nothing is looked for in a file's name. */
const MARKED =
  /((?<!\w)'[^']*'|the manual's [\w/-]+\.md|[\w/-]+\.md in the manual|\b[Aa]dd a node\b|(?<=under )\[[a-z]+\])/;
const ID_AFTER_NAME = / \((?:n-\d+|m-\w+)\)/g;

export function adviceParts(advice: string): AdvicePart[] {
  const pieces = advice.split(MARKED).map((piece, at) => (at % 2 === 0 ? prose(piece) : marked(piece)));
  return pieces.filter((part) => part.kind !== "text" || part.text !== "");
}

function prose(text: string): AdvicePart {
  return { kind: "text", text: plainWords(text.replace(ID_AFTER_NAME, "")) };
}

function marked(text: string): AdvicePart {
  if (text.startsWith("'microtome ")) return { kind: "command", words: text.slice(1, -1).split(/\s+/).slice(1) };
  if (text.startsWith("'")) return { kind: "text", text };
  if (text.startsWith("[")) return { kind: "settings", text };
  if (text.toLowerCase() === "add a node") return { kind: "add_node", text };
  return { kind: "manual", page: text.replace("the manual's ", "").replace(" in the manual", "") };
}

/** The command without its arguments, such as `nodes rm`. */
export function commandName(words: string[]): string {
  const named = words[0] === "help" ? words.slice(1) : words;
  const [noun = "", verb = ""] = named;
  return /^[a-z]+(-[a-z]{2,})*$/.test(verb) && noun !== "rm" ? `${noun} ${verb}` : noun;
}

export function commandPage(words: string[]): string {
  return `commands.md#microtome-${commandName(words).replace(" ", "-")}`;
}
