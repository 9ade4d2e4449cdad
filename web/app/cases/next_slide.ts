// Gets the next slide of the case ready while the open one is read.

import { inNaturalOrder } from "../files/slide_names.ts";
import { openCase, openMaterial, store } from "../services.ts";

/** By then the open slide is sharp. */
const AFTER_MS = 1_500;

export function prepareNextSlide(): void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let nextId: string | undefined;
  const follow = (): void => {
    const slides = inNaturalOrder(openCase.slides.materials).map(({ material }) => material);
    const at = slides.findIndex(({ id }) => id === store.state.slide?.id);
    const next = at < 0 ? undefined : slides.slice(at + 1).find(({ content }) => content?.kind === "slide");
    if (next?.id === nextId) return;
    nextId = next?.id;
    clearTimeout(timer);
    if (next) timer = setTimeout(() => openMaterial.prepare(next), AFTER_MS);
  };
  store.watch(["slide"], follow);
  openCase.slides.onChange(follow);
}
