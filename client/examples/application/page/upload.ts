// Sends a file straight to a node with Uppy.

import Uppy from "@uppy/core";
import Tus from "@uppy/tus";
import type { Upload } from "../backend/microtome.ts";
import { accepted, sleep, withRetries } from "./requests.ts";

const ATTEMPTS = 5;
const NODE_MAY_COME_BACK = 202;

export async function send(file: File, server: string, upload: Upload, show: (percent: number) => void): Promise<void> {
  // Uppy knows a file by its name, size and date. If it remembered uploads, it would take the same file for a second
  // case as sent already. So each upload has an Uppy of its own, which stores nothing in the browser.
  const uppy = new Uppy().use(Tus, { uploadUrl: upload.upload_url, storeFingerprintForResuming: false });
  uppy.on("progress", show);
  const id = uppy.addFile(file);
  try {
    let result = await uppy.upload();
    for (let attempt = 1; !result?.successful?.length; attempt += 1) {
      if (attempt === ATTEMPTS) throw new Error(`${file.name} was not uploaded. Delete it, and try again.`);
      uppy.setFileState(id, { tus: { uploadUrl: await findNode(server, upload) } });
      result = await uppy.retryUpload(id);
    }
  } finally {
    uppy.destroy();
  }
}

/** Returns the address at which an upload goes on: at its node if that comes back, or else at another. */
async function findNode(server: string, upload: Upload): Promise<string | null> {
  const ticket = new URL(upload.upload_url).search;
  const askToMove = () => fetch(`${server}/v1/uploads/${upload.id}/move${ticket}`, { method: "POST" }).then(accepted);
  let answer = await withRetries(askToMove);
  while (answer.status === NODE_MAY_COME_BACK) {
    await sleep(2);
    answer = await withRetries(askToMove);
  }
  return answer.headers.get("Location");
}
