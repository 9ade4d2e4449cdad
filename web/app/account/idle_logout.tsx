// Ends the login after the cluster's idle time, with a warning. Input in any tab counts, and so does an upload.

import { useLayoutEffect, useState } from "preact/hooks";
import { getLoginOptions } from "../api/account_requests.ts";
import { linkToken, loadLogin } from "../api/credential_storage.ts";
import { isRestarting, logOut } from "../api/session.ts";
import { BASE_PATH } from "../base_path.ts";
import { useRetried } from "../files/preview.tsx";
import { store } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { isUnderway } from "../upload/upload_queue.ts";

const KEY = `microtome.last-input${BASE_PATH}`;
const WARNING_S = 60;

export function IdleLogout(): Child {
  const idleS = useRetried(() => (loadLogin()?.refresh && !linkToken() ? getLoginOptions() : undefined), [])?.idle_s;
  return idleS && <Countdown idleS={idleS} />;
}

function Countdown({ idleS }: { idleS: number }): Child {
  const [leftS, setLeft] = useState(idleS);
  // The time is checked before input counts, or moving the mouse would wake a login that ended during sleep.
  const check = (isActive: boolean): void => {
    const [login, [stored, at]] = [loadLogin()?.id, (localStorage.getItem(KEY) ?? "").split(" ")];
    const idleForS = stored === login ? Math.floor((Date.now() - Number(at)) / 1000) : 0;
    if (idleForS >= idleS && !isRestarting()) return logOut();
    if (login && (stored !== login || (isActive && idleForS !== 0))) localStorage.setItem(KEY, `${login} ${Date.now()}`);
    setLeft(isActive ? idleS : idleS - idleForS);
  };
  useLayoutEffect(() => {
    check(false);
    setInterval(() => check(store.state.uploads.some(isUnderway)), 1_000);
    for (const type of ["pointermove", "pointerdown", "keydown", "wheel"]) window.addEventListener(type, () => check(true), { capture: true, passive: true });
  }, []);
  const warns = leftS <= Math.min(WARNING_S, idleS / 2);
  return warns && <p class="connection-banner idle" role="alert">You will be logged out in less than a minute. Press a key or touch the screen to stay.</p>;
}
