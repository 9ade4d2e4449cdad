// A card that links to a material, with its thumbnail, label, name, stain, origin and state.

import type { Material } from "../api/types.ts";
import { h, setVisible, setText } from "../dom.ts";
import { age, expiry, fileSize, localTime } from "../format.ts";
import { stainOf } from "../library/slide_names.ts";
import { materialState } from "./material_state.ts";
import type { Thumbnails } from "./thumbnails.ts";

export class MaterialCard {
  readonly element: HTMLAnchorElement;
  private readonly thumb: HTMLElement;
  private readonly name = h("span", { class: "card-name" });
  private readonly meta = h("span", { class: "card-meta" });
  private readonly state = h("span", { class: "chip" });
  private readonly stain = h("span", { class: "chip stain" });
  private readonly reason = h("span", { class: "card-meta bad" });
  private readonly label = h("span", { class: "card-label" });
  private readonly bar = h("span", { class: "bar" }, h("span"));

  constructor(material: Material, private readonly thumbnails: Thumbnails, private readonly labels?: Thumbnails) {
    this.thumb = thumbnails.frame();
    const pictures = h("span", { class: "card-pictures" }, labels && this.label, this.thumb);
    const chips = h("span", { class: "card-chips" }, this.stain, this.state);
    const text = h("span", { class: "card-text" }, this.name, this.meta, chips, this.reason, this.bar);
    this.element = h("a", { class: "card", href: `/view/${material.id}`, "data-open": material.id }, pictures, text);
  }

  update(material: Material, caseName?: string): void {
    setText(this.name, material.name);
    this.name.title = material.name;
    const now = Date.now();
    const { content, trashed_until: trashedUntil } = material;
    const facts = [caseName, material.owner, fileSize(material), age(material.created_at, now), holdText(material, now) ?? expiry(material, now)];
    if (trashedUntil) facts.push(`can be restored until ${localTime(trashedUntil)}`);
    setText(this.meta, facts.filter(Boolean).join(" · "));
    setText(this.stain, (content?.kind !== "other" && !material.origin && stainOf(material)) || "");
    setText(this.reason, content?.kind === "unreadable" ? content.reason : "");
    const { tone, text, progress } = materialState(material);
    setText(this.state, text);
    this.state.className = `chip ${tone}`;
    showBar(this.bar, progress);
    this.thumbnails.request(this.thumb, material);
    if (content?.kind === "slide") this.labels?.request(this.label, material);
  }
}

function holdText({ legal_hold: reason, keep_until: until }: Material, now: number): string | undefined {
  if (reason !== undefined) return `legal hold: ${reason}`;
  return until !== undefined && Date.parse(until) > now ? `kept until ${localTime(until)}` : undefined;
}

/** Updates a progress bar. "unknown" makes it indeterminate, and undefined hides it. */
export function showBar(bar: HTMLElement, progress: number | "unknown" | undefined): void {
  setVisible(bar, progress !== undefined);
  bar.classList.toggle("unknown", progress === "unknown");
  const fill = bar.firstElementChild as HTMLElement | null;
  if (fill) fill.style.width = typeof progress === "number" ? `${progress * 100}%` : "";
}
