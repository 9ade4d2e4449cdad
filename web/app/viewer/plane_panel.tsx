// Controls for the active slide's image, focal plane, time point and fluorescence channels.

import { useRef } from "preact/hooks";
import type { SlideChannel } from "../api/generated.ts";
import type { SlideInfo } from "../api/types.ts";
import { count } from "../format.ts";
import { defaultSelection, type PlaneSelection, SELECTION_KEYS, selectionQuery } from "../pixels/plane_selection.ts";
import { openMaterial } from "../services.ts";
import { Button, type Child } from "../ui/controls.tsx";
import { Labelled, Select, Slider } from "../ui/fields.tsx";
import { follow } from "../ui/hooks.ts";
import { namesHidden } from "../ui/privacy.ts";
import { imageInAddress } from "../view_address.ts";
import { ChannelRow } from "./colour_panel.tsx";
import type { PaneProps } from "./panes/viewer_layout.ts";
import { writeAddress } from "./slide/url_fragment.ts";

const AXES = [["z", "Focal plane"], ["t", "Time point"]] as const;

export function hasPlanes(slide: SlideInfo | undefined): boolean {
  return Boolean(slide?.images ?? slide?.z ?? slide?.t ?? slide?.channels);
}

export function PlanePanel({ pane, layout }: PaneProps): Child {
  const { viewer, viewer: { colours } } = pane;
  follow(colours);
  // The chooser stays while its image loads, so that it keeps the focus.
  const kept = useRef(pane.slide.value);
  const slide = (kept.current = pane.slide.value ?? kept.current);
  if (!slide || !hasPlanes(slide)) return <p class="muted">This slide has one focal plane and no channels.</p>;
  const select = (changes: Partial<PlaneSelection>): void => {
    colours.setSelection({ ...colours.selection, ...changes });
    const query = selectionQuery(slide, colours.selection);
    if (pane === layout.main) writeAddress(viewer, Object.fromEntries(SELECTION_KEYS.map((key) => [key, query.getAll(key)])));
  };
  const images = slide.images?.map(({ name, width, height }, at) => [at, `${(!namesHidden.value && name) || `Image ${at + 1}`} (${count(width)} × ${count(height)})`]);
  const { channels } = colours.selection;
  return (
    <>
      {images && pane === layout.main && <Labelled title="Image"><Select options={Object.fromEntries(images)} value={String(imageInAddress())} choose={chooseImage} /></Labelled>}
      {AXES.map(([key, label]) => slide[key] && <Slider label={label} min={1} max={slide[key].count} value={colours.selection[key] + 1} set={(to) => select({ [key]: Math.round(to) - 1 })} />)}
      {channels.map((channel, at) => channelControls(channel.name || `Channel ${at + 1}`, channel, (changes) => select({ channels: channels.with(at, { ...channel, ...changes }) })))}
      {slide.channels && <Button onClick={() => select({ channels: defaultSelection(slide).channels })}>Reset channels</Button>}
    </>
  );
}

function chooseImage(image: string): void {
  // Nothing else in the address applies to another image.
  history.replaceState(history.state, "", image === "0" ? location.pathname : `#image=${image}`);
  openMaterial.showImage(Number(image));
}

/** Each end of the range pushes the other, because it must not be empty. */
function channelControls(name: string, { shown, color, bits, min, max }: SlideChannel, change: (changes: Partial<SlideChannel>) => void): Child {
  const full = Math.max(2 ** bits - 1, max);
  return (
    <div class="control-group" role="group" aria-label={name}>
      <ChannelRow name={name} shown={shown} colour={`#${color}`} set={({ shown, colour }) => change({ shown, color: colour.slice(1) })} />
      {shown && <Slider label="Black up to" min={0} max={full - 1} value={min} set={(to) => change({ min: Math.round(to), max: Math.max(max, Math.round(to) + 1) })} />}
      {shown && <Slider label="Full colour from" min={1} max={full} value={max} set={(to) => change({ max: Math.round(to), min: Math.min(min, Math.round(to) - 1) })} />}
    </div>
  );
}
