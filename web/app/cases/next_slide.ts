// Gets the next slide of the case ready while the open one is read.

import { openCase, openMaterial, store } from "../services.ts";
import { openTray } from "./tray/tray_slides.ts";

/** By then the open slide is sharp. */
const AFTER_MS = 1_500;

export function prepareNextSlide(): void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let nextId: string | undefined;
  const follow = (): void => {
    const slides = (openTray() ?? []).map(({ material }) => material);
    const at = slides.findIndex(({ id }) => id === store.state.slide?.id);
    const next = at < 0 ? undefined : slides.slice(at + 1).find(({ content }) => content?.kind === "slide");
    if (next?.id === nextId) return;
    nextId = next?.id;
    clearTimeout(timer);
    if (next) timer = setTimeout(() => openMaterial.prepare(next), AFTER_MS);
  };
  store.watch(["slide"], follow);
  openCase.slides.onChange(follow);
  openCase.summary.onChange(follow);
}
