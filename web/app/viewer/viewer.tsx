// The viewer: its panes, toolbars and dock. It stays in the document, so that a slide opens without delay.

import type { ComponentProps } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { store } from "../services.ts";
import { type Child, classes, IconButton } from "../ui/controls.tsx";
import { follow, useListener } from "../ui/hooks.ts";
import { Dock, DockButtons } from "./dock.tsx";
import { PaneControls } from "./pane_controls.tsx";
import { Magnifier } from "./slide/readouts.tsx";
import { preparePrint } from "./share/picture.ts";
import { ViewerLayout } from "./panes/viewer_layout.ts";

export const ZOOM_STEP = 1.6;

export function Viewer({ layout, onReady }: { layout: ViewerLayout | undefined; onReady: (layout: ViewerLayout) => void }): Child {
  const slide = layout?.main.slide.value;
  return (
    <div class="viewer-frame">
      <div class={classes({ viewer: true, "no-slide": !slide })}>
        <div class="view">
          <Panes layout={layout} onReady={onReady} />
          {layout && <div class="toolbars"><DockButtons pane={layout.active} /><ViewButtons layout={layout} /></div>}
          {layout && <Magnifier viewer={layout.active.viewer} />}
        </div>
        {layout && store.state.openId && <Dock layout={layout} />}
      </div>
    </div>
  );
}

function Panes({ layout, onReady }: ComponentProps<typeof Viewer>): Child {
  const [panes, navigator, [byKeyboard, setByKeyboard]] = [useRef<HTMLDivElement>(null), useRef<HTMLDivElement>(null), useState(false)];
  useLayoutEffect(() => {
    const created: ViewerLayout = new ViewerLayout(panes.current!, navigator.current!, (pane) => <PaneControls pane={pane} layout={created} />);
    onReady(created);
  }, []);
  useListener("keydown", () => setByKeyboard(true));
  useListener("pointermove", () => setByKeyboard(false));
  useListener("beforeprint", () => layout && preparePrint(layout));
  const { editor, viewer } = layout?.active ?? {};
  if (layout) for (const model of [layout.comparison, layout.active.editor]) follow(model);
  // The keyboard's pointer is the centre of the view.
  useLayoutEffect(() => {
    const centre = viewer?.drawnPosition;
    if (centre && byKeyboard) editor?.hover([centre.x, centre.y]);
  }, [byKeyboard && viewer && follow(viewer)]);
  const over = layout?.comparison.mode === "over";
  const state = { over, split: !over && layout?.comparison.panes.length, picking: layout?.task, editing: editor?.isEditing, "by-keyboard": byKeyboard };
  return <><div ref={panes} class={`slide-panes ${classes(state)}`} /><div ref={navigator} class="navigator glass" aria-hidden="true" /></>;
}

function ViewButtons({ layout }: { layout: ViewerLayout }): Child {
  const { viewer } = layout.active;
  return (
    <div class="toolbar glass" role="toolbar" aria-label="View" aria-orientation="vertical">
      <IconButton icon="plus" label="Zoom in" keys="+" onClick={() => viewer.zoomBy(ZOOM_STEP)} />
      <IconButton icon="minus" label="Zoom out" keys="−" onClick={() => viewer.zoomBy(1 / ZOOM_STEP)} />
      <IconButton icon="home" label="Whole slide" keys="0" onClick={() => viewer.home()} />
      <hr />
      <IconButton icon="rotateLeft" label="Rotate left" keys="Shift R" onClick={() => viewer.rotateBy(-90)} />
      <IconButton icon="rotateRight" label="Rotate right" keys="R" onClick={() => viewer.rotateBy(90)} />
      <hr />
      <IconButton icon="fullscreen" label="Full screen" keys="F" onClick={() => layout.toggleFullscreen()} />
    </div>
  );
}
