// Draws only the part of a long list that is on the screen, and remembers how far it was scrolled.

import type { RefObject } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { isRestarting, PLACE_KEYS } from "../api/session.ts";

/** Lines beyond each edge, so that the keyboard finds the next one. */
const SPARE_LINES = 2;

export type Scroller = RefObject<HTMLElement | null>;

export interface Viewport {
  top: number;
  width: number;
  height: number;
}

export function useViewport(scroller: Scroller): Viewport {
  const [viewport, setViewport] = useState({ top: 0, width: 0, height: 0 });
  useLayoutEffect(() => {
    const element = scroller.current;
    if (!element) return undefined;
    const measure = (): void =>
      setViewport({ top: element.scrollTop, width: element.clientWidth, height: element.clientHeight });
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    element.addEventListener("scroll", measure, { passive: true });
    measure();
    return () => observer.disconnect();
  }, []);
  return viewport;
}

export interface LongList {
  total: number;
  /** Is told which rows are on the screen, unless all are loaded. */
  want?(start: number, end: number): void;
}

export interface DrawnPart {
  indexes: number[];
  /** The heights of what is left out, in pixels. */
  above: number;
  below: number;
}

export function useDrawnPart(rows: LongList, { top, height }: Viewport, lineHeight: number, perLine = 1): DrawnPart {
  const lines = Math.ceil(rows.total / perLine);
  const endLine = Math.min(lines, Math.ceil((top + height) / lineHeight) + SPARE_LINES);
  const firstLine = Math.max(0, Math.min(endLine, Math.floor(top / lineHeight)) - SPARE_LINES);
  const start = firstLine * perLine;
  const end = Math.min(rows.total, endLine * perLine);
  useLayoutEffect(() => rows.want?.(start, end), [rows, start, end]);
  return {
    indexes: Array.from({ length: end - start }, (_, at) => start + at),
    above: firstLine * lineHeight,
    below: (lines - endLine) * lineHeight,
  };
}

/** Each address has its own place. It is restored once the list has its full height. */
export function useRememberedPlace(scroller: Scroller, hasHeight: boolean): void {
  const key = `${PLACE_KEYS}${location.pathname}${location.search}`;
  useLayoutEffect(() => {
    const element = scroller.current;
    if (!element || !hasHeight) return undefined;
    element.scrollTop = Number(sessionStorage.getItem(key));
    const remember = (): void => {
      if (!isRestarting()) sessionStorage.setItem(key, String(element.scrollTop));
    };
    element.addEventListener("scroll", remember, { passive: true });
    return () => element.removeEventListener("scroll", remember);
  }, [key, hasHeight]);
}
