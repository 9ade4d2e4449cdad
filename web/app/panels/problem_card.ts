// Explains why a material cannot be displayed, and what to do.

import { Problem } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { type Child, h, setVisible } from "../dom.ts";
import { fileSize } from "../format.ts";
import { icon } from "../icons.ts";
import type { Downloads } from "../live/downloads.ts";
import type { OpenMaterial } from "../live/open_material.ts";
import type { State, Store } from "../live/store.ts";
import { actionButton } from "../tables/action.ts";
import { csvCard, isCsv } from "./csv_card.ts";
import { loginCard } from "./login_card.ts";
import { showBar } from "./material_card.ts";
import { materialState } from "./material_state.ts";
import { explainProblem } from "./problem_text.ts";
import { factRows, bindHref } from "./slide_panel.ts";

type Restore = (id: string) => Promise<void>;

export function createProblemCard(store: Store<State>, open: OpenMaterial, downloads: Downloads, restore: Restore): HTMLElement {
  const element = h("div", { class: "stage-message", "aria-live": "polite" });
  let currentKey = "";
  store.watch(["openId", "material", "slide", "problem", "access"], (state) => {
    const card = chooseCard(state, downloads, restore);
    setVisible(element, card !== undefined);
    const key = card?.key ?? "";
    if (key === currentKey) return;
    currentKey = key;
    element.replaceChildren(...(card ? [card.build(open)] : []));
  });
  return element;
}

interface Card {
  /** The card is rebuilt when this changes. */
  key: string;
  build: (open: OpenMaterial) => HTMLElement;
}

function chooseCard({ openId, material, slide, problem, access }: Readonly<State>, downloads: Downloads, restore: Restore): Card | undefined {
  if (access === "none") return { key: "login", build: loginCard };
  if (openId === undefined || slide || material?.state === "archived") return undefined;
  if (problem && !problem.retryable && material && isCsv(material)) {
    return { key: `table ${material.id}`, build: () => csvCard(material, downloads) };
  }
  if (problem) {
    const key = JSON.stringify([problem.code, problem.detail, openId, material?.name, material?.state, material?.content]);
    return { key, build: (open) => problemCard(problem, material, open, () => restore(openId)) };
  }
  if (material?.state === "receiving") {
    const line = materialState(material);
    return { key: `receiving ${String(line.progress)}`, build: () => uploadingCard(material) };
  }
  return { key: "opening", build: () => h("p", { class: "opening" }, h("span", { class: "spinner" }), "Opening …") };
}

function problemCard(problem: Problem, material: Material | undefined, open: OpenMaterial, restore: () => Promise<void>): HTMLElement {
  // Browsers cannot show a TIFF, so its own problem is reported.
  const isImage = /^image\/(png|jpeg|gif|webp|avif|bmp|svg)/.test(material?.media_type ?? "") && !problem.retryable;
  const content = problem.retryable ? undefined : material?.content;
  const plain = content?.kind === "unreadable" ? { title: "This file cannot be shown", remedy: content.reason } : explainProblem(problem);
  const { title, remedy } = plain ?? problem;
  const children: Child[] = [
    h("div", { class: "emblem" }, icon(problem.retryable ? "warning" : material ? "file" : "search")),
    h("h1", {}, isImage ? "This image cannot be opened as a slide" : title),
    !plain && h("p", {}, problem.detail),
    h("p", { class: "remedy" }, remedy),
  ];
  if (problem.retryable) children.push(h("p", { class: "opening" }, h("span", { class: "spinner" }), "Trying again …"));
  if (material && !problem.retryable) {
    children.push(h("dl", { class: "facts" }, ...factRows(fileFacts(material))));
    const { source } = open;
    const address = source.url(`/v1/materials/${material.id}/file?download=true`);
    if (isImage && address) {
      children.push(h("img", { class: "preview", src: address, alt: material.name }));
    }
    if (address) {
      const download = h("a", { class: "button primary", download: material.name }, icon("download"), "Download the file");
      bindHref(download, () => source.url(`/v1/materials/${material.id}/file?download=true`));
      children.push(download);
    }
  }
  if (problem.code === "trashed") children.push(actionButton(["Restore", restore]));
  if (!material && !problem.retryable) children.push(h("a", { class: "button primary", href: "/" }, "Back to the slides"));
  const technical = [plain && problem.detail, `Error code: ${problem.code}`, material?.blake3 && `BLAKE3: ${material.blake3}`];
  const lines = technical.map((line) => line && h("p", {}, line));
  children.push(h("details", { class: "muted problem-details" }, h("summary", {}, "Technical details"), ...lines));
  return h("div", { class: "card-large problem", "data-code": problem.code }, ...children);
}

function fileFacts(material: Material): [string, string][] {
  return [
    ["Name", material.name],
    ["Size", fileSize(material)],
    ["Type", material.media_type],
  ];
}

function uploadingCard(material: Material): HTMLElement {
  const bar = h("span", { class: "bar" }, h("span"));
  const { progress } = materialState(material);
  showBar(bar, progress ?? "unknown");
  return h(
    "div",
    { class: "card-large" },
    h("div", { class: "emblem" }, icon("slide")),
    h("h1", {}, "The slide is uploading"),
    h("p", {}, `${material.name}, ${fileSize(material)}. It opens when the upload completes.`),
    bar,
  );
}
