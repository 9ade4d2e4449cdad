// Icons, drawn on a grid of 24 with round strokes of 1.75.

import type { ComponentChildren } from "preact";

const SHAPES = {
  home: "M4 8V5a1 1 0 0 1 1-1h3M16 4h3a1 1 0 0 1 1 1v3M20 16v3a1 1 0 0 1-1 1h-3M8 20H5a1 1 0 0 1-1-1v-3M9 9h6v6H9z",
  plus: "M12 5v14M5 12h14",
  minus: "M5 12h14",
  rotateLeft: "M4 4v5h5M4.6 14a8 8 0 1 0 1.6-8.3L4 9",
  rotateRight: "M20 4v5h-5M19.4 14a8 8 0 1 1-1.6-8.3L20 9",
  fullscreen: "M4 9V4h5M15 4h5v5M20 15v5h-5M9 20H4v-5",
  link: "M10 14a4 4 0 0 0 6 .4l3-3a4 4 0 0 0-5.6-5.6L12 7M14 10a4 4 0 0 0-6-.4l-3 3A4 4 0 0 0 10.6 18.2L12 17",
  help: "M9.2 9a3 3 0 0 1 5.8 1c0 2-3 2.5-3 4.5M12 18h.01",
  search: "M11 18a7 7 0 1 0 0-14 7 7 0 0 0 0 14zM20 20l-4-4",
  list: "M8 6h12M8 12h12M8 18h12M4 6h.01M4 12h.01M4 18h.01",
  panel: "M5 4h14a1 1 0 0 1 1 1v14a1 1 0 0 1-1 1H5a1 1 0 0 1-1-1V5a1 1 0 0 1 1-1zM14.5 4v16",
  more: "M4.5 12a1 1 0 1 0 2 0 1 1 0 1 0-2 0zM11 12a1 1 0 1 0 2 0 1 1 0 1 0-2 0zM17.5 12a1 1 0 1 0 2 0 1 1 0 1 0-2 0z",
  close: "M6 6l12 12M18 6L6 18",
  upload: "M12 19V8M7 12l5-5 5 5M5 4h14",
  download: "M12 4v11M7 11l5 5 5-5M5 20h14",
  pause: "M9 6v12M15 6v12",
  play: "M8 5.5v13l10-6.5z",
  again: "M20 4v5h-5M19.4 14a8 8 0 1 1-1.6-8.3L20 9",
  eye: "M2.5 12S6 5.5 12 5.5 21.5 12 21.5 12 18 18.5 12 18.5 2.5 12 2.5 12zM12 15a3 3 0 1 0 0-6 3 3 0 0 0 0 6z",
  folder: "M3 6h6l2 2.5h10V19H3z",
  file: "M14 3H7a1 1 0 0 0-1 1v16a1 1 0 0 0 1 1h10a1 1 0 0 0 1-1V7zM14 3v4h4",
  slide: "M4 7.5h16a1 1 0 0 1 1 1v7a1 1 0 0 1-1 1H4a1 1 0 0 1-1-1v-7a1 1 0 0 1 1-1zM7 7.5v9M11 12c0-1.6 1.8-2.5 3.4-2 1.9.5 3.1 1.5 2.6 3-.4 1.4-2.2 1.6-3.4 1.5-1.5-.1-2.6-1-2.6-2.5z",
  chart: "M4 20h16M7 16v-4M12 16V6M17 16v-7",
  warning: "M12 4l9 16H3zM12 10v4M12 17h.01",
  copy: "M9 9h10v11H9zM5 15V4h10",
  node: "M5 5h14v5H5zM5 14h14v5H5zM8 7.5h.01M8 16.5h.01",
  select: "M6 4l12 8-5.5 1.5L10 19z",
  length: "M3 16L16 3l5 5L8 21zM7.5 11.5l2 2M11.5 7.5l2 2",
  angle: "M15 5L4 19h16M9 12.6a8 8 0 0 1 3 6.4",
  rectangle: "M4 6h16v12H4z",
  ellipse: "M3 12a9 6.5 0 1 0 18 0 9 6.5 0 1 0-18 0z",
  region: "M5 8l8-4 7 6-4 3 1 7-11-2z",
  point: "M5 8a2 2 0 1 0 4 0 2 2 0 1 0-4 0zM15 9a2 2 0 1 0 4 0 2 2 0 1 0-4 0zM9 17a2 2 0 1 0 4 0 2 2 0 1 0-4 0z",
  pencil: "M4 20l1-5L16 4l4 4L9 19zM14 6l4 4",
  undo: "M8 5L4 9l4 4M4 9h11a5 5 0 0 1 0 10h-4",
  redo: "M16 5l4 4-4 4M20 9H9a5 5 0 0 0 0 10h4",
  layers: "M12 4l9 4.5-9 4.5-9-4.5zM3 12.5l9 4.5 9-4.5M3 16.5l9 4.5 9-4.5",
  sliders: "M4 7h16M4 17h16M9 4v6M15 14v6",
  compare: "M3 5h7v14H3zM14 5h7v14h-7z",
  camera: "M3 8h4l2-3h6l2 3h4v11H3zM9 13a3 3 0 1 0 6 0 3 3 0 1 0-6 0z",
  arrow: "M5 19L19 5M10 5h9v9",
  previous: "M15 5l-7 7 7 7",
  next: "M9 5l7 7-7 7",
  hidden: "M3 12V4h8l10 10-7 7zM7.5 8h.01M3 21L21 3",
} as const;

export type IconName = keyof typeof SHAPES;

export function Icon({ name }: { name: IconName }): ComponentChildren {
  return <svg viewBox="0 0 24 24" class="icon" aria-hidden="true"><path d={SHAPES[name]} /></svg>;
}
