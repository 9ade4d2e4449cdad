// The panel beside the slide. It shows one group of tools at a time, and stays available in full screen.

import { openTool } from "../sidebars.ts";
import { isNeutral } from "../pixels/adjustment.ts";
import { type Child, classes, IconButton } from "../ui/controls.tsx";
import { follow, takeFocus } from "../ui/hooks.ts";
import type { IconName } from "../ui/icons.tsx";
import { AnnotationPanel } from "./annotation_panels/panel.tsx";
import { ColourPanel } from "./colour_panel.tsx";
import { ComparePanel } from "./compare_panel.tsx";
import type { Pane } from "./panes/pane.tsx";
import { hasPlanes, PlanePanel } from "./plane_panel.tsx";
import { SharePanel } from "./share/panel.tsx";
import type { PaneProps, ViewerLayout } from "./panes/viewer_layout.ts";

export const DOCK_PANELS: { key: string; title: string; icon: IconName; Content: (props: PaneProps) => Child }[] = [
  { key: "K", title: "Measure and annotate", icon: "pencil", Content: AnnotationPanel },
  { key: "J", title: "Colours and rotation", icon: "sliders", Content: ColourPanel },
  { key: "Y", title: "Images, planes and channels", icon: "layers", Content: PlanePanel },
  { key: "X", title: "Compare slides", icon: "compare", Content: ComparePanel },
  { key: "S", title: "Picture and link", icon: "camera", Content: SharePanel },
];

export function toggleTool(key: string): void {
  if (document.activeElement?.closest(".dock")) document.querySelector<HTMLElement>(".toolbars [aria-expanded=true]")?.focus();
  openTool.value = openTool.value === key ? undefined : key;
}

export function DockButtons({ pane: { slide, viewer: { colours } } }: { pane: Pane }): Child {
  follow(colours);
  const button = ({ key, title, icon }: (typeof DOCK_PANELS)[number]): Child => {
    const kind = classes({ tool: true, adjusted: key === "J" && !isNeutral(colours.adjustment) });
    return (key !== "Y" || hasPlanes(slide.value)) && <IconButton class={kind} icon={icon} label={title} keys={key} aria-expanded={openTool.value === key} onClick={() => toggleTool(key)} />;
  };
  return <div class="toolbar glass" role="toolbar" aria-label="Tools" aria-orientation="vertical">{DOCK_PANELS.map(button)}</div>;
}

export function Dock({ layout }: { layout: ViewerLayout }): Child {
  const panel = DOCK_PANELS.find(({ key }) => key === openTool.value);
  return panel && (
    <section key={panel.key} ref={takeFocus} class="dock" aria-label="Tools" tabindex={-1}>
      <header><h2>{panel.title}</h2><IconButton icon="close" label="Close the panel" onClick={() => toggleTool(panel.key)} /></header>
      <div class="dock-body"><panel.Content pane={layout.active} layout={layout} /></div>
    </section>
  );
}
