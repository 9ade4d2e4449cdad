// Renders the subset of Markdown used in package documents; other syntax stays literal. The text is untrusted, so this
// creates elements and never parses HTML.

import type { Child } from "../../ui/controls.tsx";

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

export function Markdown({ text }: { text: string }): Child {
  return <div class="markdown">{parseBlocks(text).map(element)}</div>;
}

function element({ kind, level, lines }: Block): Child {
  if (kind === "list") return <ul>{lines.map((line) => <li>{inline(line)}</li>)}</ul>;
  if (kind === "code") return <pre>{lines.join("\n")}</pre>;
  const row = (line: string, Cell: "th" | "td"): Child => <tr>{line.split("|").map((cell) => <Cell>{inline(cell.trim())}</Cell>)}</tr>;
  if (kind === "table") return <table>{lines.map((line, at) => row(line, at === 0 ? "th" : "td"))}</table>;
  const Tag = kind === "paragraph" ? "p" : level === 1 ? "h2" : "h3";
  return <Tag>{inline(lines[0] ?? "")}</Tag>;
}

/** Renders inline code, bold text and external links. */
function inline(text: string): Child[] {
  return text.split(/(`[^`]+`|\*\*[^*]+\*\*|\[[^\]]+\]\(https?:\/\/[^\s)]+\))/).map((part) => {
    if (/^`.+`$/.test(part)) return <code>{part.slice(1, -1)}</code>;
    if (/^\*\*.+\*\*$/.test(part)) return <strong>{part.slice(2, -2)}</strong>;
    const [, label, href] = /^\[([^\]]+)\]\((https?:.+)\)$/.exec(part) ?? [];
    return href === undefined ? part : <a href={href} target="_blank" rel="noopener">{label}</a>;
  });
}
