// The one way to hear of a change. An object that changes in place has a signal `revision`, and raises it.

import type { ReadonlySignal, Signal } from "@preact/signals";

/** Unlike `+= 1`, it does not make the caller follow the signal. */
export function raise(revision: Signal<number>): void {
  revision.value = revision.peek() + 1;
}

/**
 * For code outside components. Calls `listener` after each later change, at once. Changes that a listener makes are heard
 * when the other listeners have run, and several as one.
 */
export function whenChanged<T>(source: ReadonlySignal<T>, listener: (value: T) => unknown): void {
  let isSubscribed = false;
  source.subscribe((value) => isSubscribed && listener(value));
  isSubscribed = true;
}
