// Keeps many small requests from crowding out the others.

/** Returns a function that runs at most `max` tasks at a time, in order. */
export function concurrencyLimit(max: number): <T>(task: () => Promise<T>) => Promise<T> {
  const waiting: (() => void)[] = [];
  let begun = 0;
  return async (task) => {
    if ((begun += 1) > max) await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await task();
    } finally {
      begun -= 1;
      waiting.shift()?.();
    }
  };
}
