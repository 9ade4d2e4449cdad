// Controls for the active slide's brightness, contrast, gamma, channels, colour profile and rotation.

import { type Adjustment, NEUTRAL } from "../pixels/adjustment.ts";
import { Button, type Child } from "../ui/controls.tsx";
import { Checkbox, Slider } from "../ui/fields.tsx";
import { follow } from "../ui/hooks.ts";
import type { PaneProps } from "./panes/viewer_layout.ts";
import { normalRotation } from "./slide/position_encoding.ts";
import type { ProfileState } from "./slide/slide_colours.ts";

const FACTORS = [["brightness", "Brightness"], ["contrast", "Contrast"], ["gamma", "Gamma"]] as const;

const PROFILE_NOTES: Record<ProfileState, string> = {
  on: "Colours are corrected for the scanner.",
  off: "Colours are shown as stored in the file.",
  absent: "This slide has no colour profile.",
  unusable: "The slide's profile is damaged, so colours are shown as stored in the file.",
};

export function ColourPanel({ pane: { viewer } }: PaneProps): Child {
  const { colours, colours: { adjustment, profile } } = viewer;
  for (const model of [viewer, colours]) follow(model);
  const change = (changes: Partial<Adjustment>): void => colours.setAdjustment({ ...colours.adjustment, ...changes });
  const channels = adjustment.channels.map((channel, at) => <ChannelRow name={["Red", "Green", "Blue"][at] ?? ""} {...channel} set={(to) => change({ channels: adjustment.channels.with(at, to) })} />);
  return (
    <>
      {FACTORS.map(([key, label]) => <Slider label={label} min={0.2} max={4} step={0.05} value={adjustment[key]} set={(to) => change({ [key]: to })} />)}
      {!viewer.slide?.channels && <div class="control-group"><h3>Channels</h3>{channels}</div>}
      <Button onClick={() => change(NEUTRAL)}>Reset colours</Button>
      <Checkbox label="Scanner's colour profile" checked={profile === "on"} disabled={profile === "absent" || profile === "unusable"} set={(on) => colours.setProfile(on ? "on" : "off")} />
      <p class="muted">{PROFILE_NOTES[profile]}</p>
      <Slider label="Rotation in degrees" min={0} max={359.9} value={normalRotation(viewer.position?.rotation ?? 0)} set={(to) => viewer.rotateTo(to)} />
    </>
  );
}

type Channel = Adjustment["channels"][number];

export function ChannelRow({ name, shown, colour, set }: Channel & { name: string; set: (channel: Channel) => void }): Child {
  return (
    <div class="control-row">
      <Checkbox label={name} checked={shown} set={(shown) => set({ shown, colour })} />
      <input type="color" aria-label={`${name} is shown as`} value={colour} onInput={(event) => set({ shown, colour: event.currentTarget.value })} />
    </div>
  );
}
