// A slide's label image, overview image and properties.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { ifAbsent } from "../../api/problem.ts";
import type { Material, SlideInfo } from "../../api/types.ts";
import { DownloadLink } from "../../files/download_link.tsx";
import { useRetried } from "../../files/preview.tsx";
import { count, dotted, expiry, fileSize, length, localTime, plural } from "../../format.ts";
import type { MaterialSource } from "../../pixels/material_reader.ts";
import { isGuest } from "../../services.ts";
import { type Child, classes, Facts, IconButton } from "../../ui/controls.tsx";
import { caseName, namesHidden } from "../../ui/privacy.ts";
import { drawTurned } from "../../pixels/canvas_helpers.ts";
import { labelTurns, turnLabel } from "../../files/label_rotation.ts";
import type { Pane } from "../panes/pane.tsx";
import { useCaseOf } from "../panes/pane_case.ts";

const SLIDE_TAR = "application/vnd.microtome.slide+tar";

/** Associated images to display, with their captions. */
const IMAGES: Record<string, string> = { label: "Label", macro: "Overview" };

/** A sheet can have hundreds of columns, which would push the analyses out of sight. */
const ATTRIBUTES_SHOWN_MAX = 8;

const IMAGE_TIMEOUT_MS = 30_000;
/** Twice the panel's width, for dense screens. */
const PICTURE_SIDE_MAX = 640;

export function SlidePanel({ pane, slide, material }: { pane: Pane; slide: SlideInfo; material: Material }): Child {
  const [of, { source }] = [useCaseOf(pane), pane.open];
  const original = material.media_type === SLIDE_TAR ? "files.zip" : "file?download=true";
  const attributes = namesHidden.value || isGuest ? [] : Object.entries(material.metadata ?? {});
  return (
    <section class="panel" aria-label="Slide">
      <h2>Slide</h2>
      <strong class="panel-subject">{dotted(of && caseName(of), pane.name)}</strong>
      {attributes.length > 0 && <Attributes of={attributes} />}
      {/* The overview often has the label in it. */}
      {!namesHidden.value && <div class="pictures">{Object.keys(IMAGES).map((name) => <Picture name={name} slide={slide} source={source} />)}</div>}
      <Facts of={slideFacts(slide, material)} />
      {slide.warnings?.map((warning) => <p class="muted">{warning}</p>)}
      <details class="slide-technical"><summary>Technical details</summary><Facts of={technicalFacts(slide, material)} /></details>
      {!namesHidden.value && !isGuest && <DownloadLink material={material} part={original} label="Original file" />}
    </section>
  );
}

function Attributes({ of }: { of: [string, string][] }): Child {
  const rest = of.slice(ATTRIBUTES_SHOWN_MAX);
  return (
    <>
      <Facts kind="facts attributes" of={of.slice(0, ATTRIBUTES_SHOWN_MAX)} />
      {rest.length > 0 && <details class="slide-technical"><summary>{plural(rest.length, "more attribute")}</summary><Facts kind="facts attributes" of={rest} /></details>}
    </>
  );
}

function Picture({ name, slide, source }: { name: string; slide: SlideInfo; source: MaterialSource }): Child {
  const path = slide.associated.find((image) => image.name === name)?.url;
  const image = useRetried(() => (path ? source.image(path, AbortSignal.timeout(IMAGE_TIMEOUT_MS)).catch(ifAbsent) : undefined), [path]);
  const [[large, enlarge], [turned, setTurned], canvas] = [useState(false), useState(0), useRef<HTMLCanvasElement>(null)];
  useLayoutEffect(() => void (image && drawTurned(canvas.current!, image, name === "label" ? labelTurns(image, slide) : 0, PICTURE_SIDE_MAX)), [image, turned]);
  return image && (
    <figure class={`picture ${name} ${classes({ large })}`} data-image={name}>
      <button class="enlarge" title="Enlarge" aria-label={IMAGES[name]} aria-pressed={large} onClick={() => enlarge(!large)}><canvas ref={canvas} /></button>
      <figcaption>
        {IMAGES[name]}
        {name === "label" && <IconButton icon="rotateRight" label="Turn the labels of this scanner" onClick={() => (turnLabel(image, slide), setTurned(turned + 1))} />}
      </figcaption>
    </figure>
  );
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
  if (!isGuest) facts.push(["Stored", localTime(material.created_at)]);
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
  if (!isGuest) facts.push(["File", fileSize(material)]);
  return facts;
}
