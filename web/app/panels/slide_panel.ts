// A slide's label image, overview image and properties.

import { Problem } from "../api/problem.ts";
import type { Material, SlideInfo } from "../api/types.ts";
import { h, setVisible } from "../dom.ts";
import { count, expiry, fileSize, length } from "../format.ts";
import { icon } from "../icons.ts";
import type { OpenMaterial } from "../live/open_material.ts";
import type { State, Store } from "../live/store.ts";
import { turnableLabel } from "../viewer/label_rotation.ts";
import { SLIDE_TAR } from "../upload/slide_folders.ts";

/** Associated images to display, with their captions. */
const IMAGES: Record<string, string> = { label: "Label", macro: "Overview" };

const IMAGE_TIMEOUT_MS = 30_000;
/** Delay before retrying a failed image. */
const RETRY_DELAY_MS = 3_000;

export function createSlidePanel(store: Store<State>, open: OpenMaterial): HTMLElement {
  const images = h("div", { class: "pictures" });
  const facts = h("dl", { class: "facts" });
  const warnings = h("div");
  const technical = h("dl", { class: "facts" });
  const details = h("details", { class: "slide-technical" }, h("summary", {}, "Technical details"), technical);
  const download = h("a", { class: "button", target: "_blank", rel: "noopener" }, icon("download"), "Original file");
  const element = h("section", { class: "panel", "aria-label": "Slide" }, h("h2", {}, "Slide"), images, facts, warnings, details, download);
  let current: SlideInfo | undefined;

  store.watch(["slide", "material"], ({ slide, material }) => {
    setVisible(element, slide !== undefined);
    if (!slide) for (const part of [images, facts, warnings, technical]) part.replaceChildren();
    if (!slide || !material) return;
    bindHref(download, () => open.source.url(`/v1/materials/${material.id}/${material.media_type === SLIDE_TAR ? "files.zip" : "file?download=true"}`));
    if (slide === current) return;
    current = slide;
    facts.replaceChildren(...factRows(slideFacts(slide, material)));
    warnings.replaceChildren(...(slide.warnings ?? []).map((warning) => h("p", { class: "muted" }, warning)));
    setVisible(warnings, slide.warnings !== undefined);
    technical.replaceChildren(...factRows(technicalFacts(slide, material)));
    images.replaceChildren();
    for (const [name, title] of Object.entries(IMAGES)) {
      const image = slide.associated.find((associated) => associated.name === name);
      if (image) images.append(imageFigure(title, name, image.url, slide, open));
    }
  });
  return element;
}

function imageFigure(title: string, name: string, path: string, slide: SlideInfo, open: OpenMaterial): HTMLElement {
  const frame = h("figure", { class: `picture ${name}`, "data-image": name }, h("figcaption", {}, title));
  const { source } = open;
  const load = (): void => {
    source.image(path, AbortSignal.timeout(IMAGE_TIMEOUT_MS)).then(
      (image) => {
        image.alt = title;
        const onclick = (): void => enlarge.setAttribute("aria-pressed", String(frame.classList.toggle("large")));
        const enlarge = h("button", { type: "button", class: "enlarge", title: "Enlarge", "aria-pressed": "false", onclick }, image);
        frame.prepend(enlarge);
        if (name === "label") frame.lastElementChild?.append(turnableLabel(image, slide));
      },
      (thrown: unknown) => {
        const final = thrown instanceof Problem && !thrown.retryable;
        if (final) frame.remove();
        else if (open.source === source) setTimeout(load, RETRY_DELAY_MS);
      },
    );
  };
  load();
  return frame;
}

/** Refreshes a link's URL just before use, because its token expires. */
export function bindHref(element: HTMLAnchorElement, address: () => string | undefined): void {
  const update = (): void => {
    const now = address();
    if (now) element.href = now;
  };
  update();
  element.onpointerdown = update;
  element.onfocus = update;
}

export function factRows(facts: [string, string][]): HTMLElement[] {
  return facts.flatMap(([term, value]) => [h("dt", {}, term), h("dd", { title: value }, value)]);
}

/** Display names of the slide reader's formats. */
const FORMATS: Record<string, string> = {
  aperio: "Aperio SVS",
  argos: "ARGOS AVS",
  dicom: "DICOM",
  "generic-tiff": "TIFF",
  hamamatsu: "Hamamatsu",
  huron: "Huron TIFF",
  jpeg: "JPEG image",
  jpeg2000: "JPEG 2000 image",
  leica: "Leica SCN",
  mirax: "MIRAX",
  olympus: "Olympus VSI",
  "ome-tiff": "OME-TIFF",
  philips: "Philips TIFF",
  png: "PNG image",
  qptiff: "QPTIFF",
  sakura: "Sakura SVSLIDE",
  trestle: "Trestle TIFF",
  ventana: "Ventana BIF",
  zeiss: "Zeiss CZI",
};

function slideFacts(slide: SlideInfo, material: Material): [string, string][] {
  const { width, height, mpp_x: mppX, mpp_y: mppY } = slide;
  const facts: [string, string][] = [];
  if (mppX && mppY) facts.push(["Area", `${length(width * mppX)} × ${length(height * mppY)}`]);
  if (slide.objective_power) facts.push(["Scanned at", `${slide.objective_power}×`]);
  facts.push(["Stored", new Date(material.created_at).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" })]);
  const expires = expiry(material, Date.now());
  if (expires) facts.push(["Expires", expires.replace(/^expires /, "")]);
  return facts;
}

function technicalFacts(slide: SlideInfo, material: Material): [string, string][] {
  const { width, height, mpp_x: mppX, mpp_y: mppY, levels } = slide;
  const facts: [string, string][] = [["Size", `${count(width)} × ${count(height)} px`]];
  if (mppX && mppY) {
    const same = Math.abs(mppX - mppY) / mppX < 1e-3;
    const mpp = same ? mppX.toPrecision(4) : `${mppX.toPrecision(4)} × ${mppY.toPrecision(4)}`;
    facts.push(["Pixel", `${mpp} µm`]);
  }
  if (slide.icc) facts.push(["Colours", slide.icc.description || "unnamed profile"]);
  facts.push(["Levels", levels.map((level) => `${Math.round(level.downsample * 100) / 100}`).join(", ")]);
  const [largest] = levels;
  if (largest) {
    const delivery = largest.native ? "sent as scanned" : "decoded by the node";
    facts.push(["Tiles", `${largest.tile_width} × ${largest.tile_height}, ${largest.compression}, ${delivery}`]);
  }
  facts.push(["Format", FORMATS[slide.vendor] ?? slide.vendor]);
  facts.push(["File", fileSize(material)]);
  return facts;
}
