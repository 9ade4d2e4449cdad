// Controls for the active slide's brightness, contrast, gamma, channels, colour profile and rotation.

import { h, setText, setVisible } from "../dom.ts";
import { type Adjustment, NEUTRAL, isNeutral } from "../pixels/adjustment.ts";
import type { ViewerDeps } from "./deps.ts";
import { checkbox, controlRow, slider, textButton } from "./panel_widgets.ts";
import { normalRotation } from "./position_encoding.ts";
import type { ProfileState } from "./slide_colours.ts";

const FACTORS = [["brightness", "Brightness"], ["contrast", "Contrast"], ["gamma", "Gamma"]] as const;
const PROFILE_NOTES: Record<ProfileState, string> = {
  on: "Colours are corrected for the scanner.",
  off: "Colours are shown as stored in the file.",
  absent: "This slide has no colour profile.",
  unusable: "The slide's profile is damaged, so colours are shown as stored in the file.",
};

export function connectImagePanel({ layout }: ViewerDeps): void {
  const change = (changes: Partial<Adjustment>): void => {
    const { colours } = layout.active;
    colours.setAdjustment({ ...colours.adjustment, ...changes });
    show();
  };
  const factors = FACTORS.map(([key, label]) => ({ key, ...slider(label, { min: 0.2, max: 4, step: 0.05 }, (to) => change({ [key]: to })) }));
  const changeChannels = (): void => change({ channels: channels.map(({ shown, colour }) => ({ shown: shown.input.checked, colour: colour.value })) });
  const channels = ["Red", "Green", "Blue"].map((name) => ({
    shown: checkbox(name, changeChannels),
    colour: h("input", { type: "color", "aria-label": `${name} is shown as`, oninput: changeChannels }),
  }));
  const rgb = h("div", { class: "control-group" }, h("h3", {}, "Channels"), ...channels.map(({ shown, colour }) => controlRow(shown.element, colour)));
  const profile = checkbox("Scanner's colour profile", (on) => layout.active.colours.setProfile(on ? "on" : "off"));
  const note = h("p", { class: "muted" });
  const rotation = slider("Rotation in degrees", { min: 0, max: 359.9, step: 1 }, (to) => layout.active.rotateTo(to));
  const button = layout.addPanel({
    title: "Colours and rotation",
    icon: "sliders",
    key: "J",
    content: [
      ...factors.map(({ element }) => element),
      rgb,
      textButton("Reset colours", () => change(NEUTRAL)),
      profile.element,
      note,
      rotation.element,
    ],
  });

  let shownAdjustment: Adjustment | undefined;
  function show(): void {
    const { adjustment, profile: state } = layout.active.colours;
    rotation.set(normalRotation(layout.active.position?.rotation ?? 0));
    setVisible(rgb, !layout.active.slide?.channels); // Those have their own panel.
    profile.input.checked = state === "on";
    profile.input.disabled = state === "absent" || state === "unusable";
    setText(note, PROFILE_NOTES[state]);
    if (adjustment === shownAdjustment) return;
    shownAdjustment = adjustment;
    button.classList.toggle("adjusted", !isNeutral(adjustment));
    for (const { key, set } of factors) set(adjustment[key]);
    for (const [index, { shown, colour }] of channels.entries()) {
      shown.input.checked = adjustment.channels[index]?.shown ?? true;
      colour.value = adjustment.channels[index]?.colour ?? "";
    }
  }
  layout.onChange(show);
}
