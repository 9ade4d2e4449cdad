// The page: a form for uploads, and the user's slides. All text goes in as text, never as HTML.

import type { Upload } from "../backend/microtome.ts";
import type { Slide } from "../backend/records.ts";
import { analyse } from "./analyse.ts";
import { callBackend, sleep } from "./requests.ts";
import { send } from "./upload.ts";
import { closeSlide, viewSlide } from "./view.ts";

interface Session {
  user: string;
  cases: string[];
  nodes: string[];
  server: string;
}

function element<T extends HTMLElement>(id: string): T {
  return document.getElementById(id) as T;
}

function showError(error: Error): void {
  element("error").textContent = error.message;
}

function button(label: string, action: () => Promise<void>): HTMLButtonElement {
  const made = document.createElement("button");
  made.textContent = label;
  made.addEventListener("click", () => {
    element("error").textContent = "";
    action().catch(showError);
  });
  return made;
}

function title(slide: Slide): string {
  return `${slide.case.id}: ${slide.name}`;
}

async function upload(): Promise<void> {
  const file = element<HTMLInputElement>("file").files?.[0];
  if (!file) throw new Error("Choose a file first.");
  const chosenCase = encodeURIComponent(element<HTMLSelectElement>("case").value);
  const request = { name: file.name, size: file.size, node: element<HTMLSelectElement>("node").value || undefined };
  const created = await callBackend<Upload>("POST", `cases/${chosenCase}/slides`, request);
  const progress = element("uploads").appendChild(document.createElement("progress"));
  try {
    await send(file, session.server, created, (percent) => {
      progress.value = percent / 100;
    });
  } finally {
    progress.remove();
  }
}

async function view(slide: Slide): Promise<void> {
  element("shown").textContent = title(slide);
  await viewSlide(element("viewer"), session.server, slide.id);
}

async function showResult(slide: Slide): Promise<void> {
  const result = await analyse(slide.id);
  const lines = Object.entries(result).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  element("result").textContent = [title(slide), ...lines].join("\n");
}

async function remove(slide: Slide): Promise<void> {
  await callBackend("DELETE", `slides/${slide.id}`);
  closeSlide();
  element("shown").textContent = "";
  element("result").textContent = "";
}

function listItem(slide: Slide): HTMLLIElement {
  const item = document.createElement("li");
  const text = document.createElement("div");
  text.textContent = `${title(slide)} (${slide.state})`;
  item.append(text);
  if (slide.state === "stored") {
    item.append(button("View", () => view(slide)));
    item.append(button("Analyse", () => showResult(slide)));
  }
  item.append(button("Delete", () => remove(slide)));
  return item;
}

let listed = "";

async function refreshList(): Promise<void> {
  const slides = await callBackend<Slide[]>("GET", "slides");
  // A new list would take the keyboard's focus away.
  if (JSON.stringify(slides) === listed) return;
  listed = JSON.stringify(slides);
  element("slides").replaceChildren(...slides.map(listItem));
}

const session = await callBackend<Session>("GET", "session");
element("user").textContent = session.user;
element("case").append(...session.cases.map((id) => new Option(id)));
element("node").append(...session.nodes.map((name) => new Option(name)));
element("uploads").append(button("Upload", upload));
for (;;) {
  await refreshList().catch(showError);
  await sleep(1);
}
