// The ways in which components follow requests, events, the clock and models that change in place.

import type { ReadonlySignal } from "@preact/signals";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { problemText } from "../api/problem.ts";
import type { Queries } from "../api/search.ts";
import type { LiveSearch } from "../live/live_search.ts";
import { poll } from "../live/poll.ts";

/** Renders the calling component again whenever the model changes. Returns a number that rises then. */
export function follow(model: { revision: ReadonlySignal<number> }): number {
  return model.revision.value;
}

export interface Loaded<T> {
  /** Never that of earlier inputs, which may be another patient's. */
  value: T | undefined;
  /** Stays while other inputs load. */
  last: T | undefined;
  error: string | undefined;
  reload: () => Promise<void>;
}

const liveLoads = new Set<() => Promise<void>>();
/** Until it resolves, buttons would act on outdated values. */
export let reloaded: Promise<unknown> = Promise.resolve();

/** Loads again when the inputs change, and every `everyMs` if that is given. */
export function useLoad<T>(load: () => Promise<T> | undefined, inputs: unknown[], everyMs?: number): Loaded<T> {
  const [result, setResult] = useState<{ of?: object; value?: T | undefined; error?: string }>({});
  const request = useMemo(() => ({ load, latest: 0 }), inputs);
  request.load = load;
  const reload = async (): Promise<void> => {
    const number = (request.latest += 1);
    try {
      const value = await request.load();
      if (number === request.latest) setResult({ of: request, value });
    } catch (thrown) {
      if (number === request.latest) setResult({ of: request, error: problemText(thrown) });
    }
  };
  useLayoutEffect(() => {
    const polling = everyMs === undefined ? void reload() : poll(reload, () => everyMs);
    return () => {
      request.latest += 1;
      polling?.stop();
    };
  }, [request, everyMs]);
  const { value, error } = result.of === request ? result : {};
  return { value, last: result.value, error, reload };
}

/** Like `useLoad`, and also after each of the user's actions. */
export function useLive<T>(load: () => Promise<T> | undefined, inputs: unknown[], everyMs?: number): Loaded<T> {
  const loaded = useLoad(load, inputs, everyMs);
  useLayoutEffect(() => {
    liveLoads.add(loaded.reload);
    return () => void liveLoads.delete(loaded.reload);
  });
  return loaded;
}

export function reloadAll(): Promise<unknown> {
  // The timer lets the new values be rendered.
  return (reloaded = Promise.all([...liveLoads].map((reload) => reload())).then(() => new Promise((resolve) => setTimeout(resolve))));
}

/** Runs the search while the component is shown and has a query. */
export function useSearch<S extends keyof Queries>(search: LiveSearch<S>, query: Queries[S] | undefined): void {
  follow(search);
  useLayoutEffect(() => search.set(query));
  useLayoutEffect(() => () => search.set(undefined), []);
}

export function useListener<K extends keyof WindowEventMap>(type: K, listener: (event: WindowEventMap[K]) => unknown, target: EventTarget = window): void {
  useLayoutEffect(() => {
    target.addEventListener(type, listener as EventListener);
    return () => target.removeEventListener(type, listener as EventListener);
  });
}

/** The time, often enough for ages. */
export function useNow(): number {
  useLoad(() => undefined, [], 30_000);
  return Date.now();
}

const RETRY_DELAY_MS = 5_000;

/** Repeats a failed load until it succeeds. */
export function useRetry(error: string | undefined, reload: () => unknown): void {
  useLayoutEffect(() => {
    const timer = error === undefined ? undefined : setInterval(reload, RETRY_DELAY_MS);
    return () => clearInterval(timer);
  }, [error]);
}

/** A `ref` that moves the focus to its element. */
export function takeFocus(element: HTMLElement | null): void {
  element?.focus();
}
