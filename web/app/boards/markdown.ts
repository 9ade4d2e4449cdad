// Renders the subset of Markdown used in package documents; other syntax stays literal. The text is untrusted, so this
// creates elements and never parses HTML.

import { type Child, h } from "../dom.ts";

export interface Block {
  kind: "heading" | "paragraph" | "list" | "table" | "code";
  /** Heading level, from 1. */
  level?: number;
  /** List items, table rows or code lines; otherwise a single line. */
  lines: string[];
}

const ENTRY = /^\s*(?:[-*+]|\d+[.)])\s+/;
const HEADING = /^(#{1,6})\s+(.*?)\s*#*$/;

export function parseBlocks(text: string): Block[] {
  const blocks: Block[] = [];
  let open: Block | undefined;
  const startBlock = (block: Block): void => {
    blocks.push(block);
    open = block;
  };
  let fenced = false;
  for (const line of text.split(/\r?\n/)) {
    const heading = HEADING.exec(line);
    const row = /^\s*\|(.*)\|\s*$/.exec(line)?.[1];
    if (line.startsWith("```")) {
      fenced = !fenced;
      if (fenced) startBlock({ kind: "code", lines: [] });
      else open = undefined;
    } else if (fenced) open?.lines.push(line);
    else if (line.trim() === "") open = undefined;
    else if (heading) {
      blocks.push({ kind: "heading", level: heading[1]?.length ?? 1, lines: [heading[2] ?? ""] });
      open = undefined;
    } else if (row !== undefined) {
      if (open?.kind !== "table") startBlock({ kind: "table", lines: [] });
      if (!/^[\s|:-]+$/.test(row)) open?.lines.push(row);
    } else if (ENTRY.test(line)) {
      if (open?.kind !== "list") startBlock({ kind: "list", lines: [] });
      open?.lines.push(line.replace(ENTRY, ""));
    } else if (open && open.kind !== "table") open.lines[open.lines.length - 1] += ` ${line.trim()}`;
    else startBlock({ kind: "paragraph", lines: [line.trim()] });
  }
  return blocks;
}

export function fromMarkdown(text: string): HTMLElement {
  return h("div", { class: "markdown" }, ...parseBlocks(text).map(element));
}

function element({ kind, level = 1, lines }: Block): HTMLElement {
  const [first = ""] = lines;
  switch (kind) {
    case "heading":
      return h(level === 1 ? "h2" : "h3", {}, ...inline(first));
    case "list":
      return h("ul", {}, ...lines.map((line) => h("li", {}, ...inline(line))));
    case "table": {
      const rows = lines.map((line, index) =>
        h("tr", {}, ...line.split("|").map((cell) => h(index === 0 ? "th" : "td", {}, ...inline(cell.trim())))),
      );
      return h("table", {}, ...rows);
    }
    case "code":
      return h("pre", {}, lines.join("\n"));
    case "paragraph":
      return h("p", {}, ...inline(first));
  }
}

/** Renders inline code, bold text and external links. */
function inline(text: string): Child[] {
  const parts = text.split(/(`[^`]+`|\*\*[^*]+\*\*|\[[^\]]+\]\(https?:\/\/[^\s)]+\))/);
  return parts.map((part) => {
    if (/^`.+`$/.test(part)) return h("code", {}, part.slice(1, -1));
    if (/^\*\*.+\*\*$/.test(part)) return h("strong", {}, part.slice(2, -2));
    const [, label, href] = /^\[([^\]]+)\]\((.+)\)$/.exec(part) ?? [];
    return href === undefined ? part : h("a", { href, target: "_blank", rel: "noopener" }, label);
  });
}
