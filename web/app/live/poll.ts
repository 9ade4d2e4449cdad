// Repeats a task while the page is visible.

export interface Poll {
  /** Runs the task immediately. */
  now(): void;
  stop(): void;
}

/** Runs `task` now, and again `intervalMs()` after each completion while the tab is visible. Calls never overlap. */
export function poll(task: () => Promise<void>, intervalMs: () => number): Poll {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let running = false;
  let again = false;
  let stopped = false;

  const tick = async (): Promise<void> => {
    clearTimeout(timer);
    if (running) {
      again = true;
      return;
    }
    running = true;
    again = false;
    await task().catch((error: unknown) => console.error("microtome:", error));
    running = false;
    if (stopped) return;
    if (again) void tick();
    else if (!document.hidden) timer = setTimeout(() => void tick(), intervalMs());
  };
  const onVisibilityChange = (): void => {
    if (document.hidden) clearTimeout(timer);
    else void tick();
  };

  document.addEventListener("visibilitychange", onVisibilityChange);
  void tick();
  return {
    now: () => void tick(),
    stop: () => {
      stopped = true;
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", onVisibilityChange);
    },
  };
}
