// The address of a link that other people get.

import { ownServer } from "../base_path.ts";
import { getLoginOptions } from "./account_requests.ts";
import type { Api } from "./api.ts";

const THIS_COMPUTER = ["localhost", "127.0.0.1", "[::1]"];

/** On the server's own machine, the page's address would lead others to their own computer. */
export async function linkForOthers(api: Api, path: string): Promise<string> {
  const own = new URL((api.server || ownServer()) + path);
  if (!THIS_COMPUTER.includes(own.hostname)) return own.href;
  const options = await getLoginOptions().catch(() => undefined);
  return options?.page_url ? new URL(`.${path}`, options.page_url).href : own.href;
}
