// Sends tus-js-client's requests with the page's login, on the way that reaches their node.

import { DefaultHttpStack, type HttpRequest, type UploadOptions } from "tus-js-client";
import { authorization } from "../credential_storage.ts";
import { DIRECT, nodeWays } from "../node_ways.ts";

/** Splits an upload's URL into the node's base URL, which may have a path, and the upload's own path. */
export function splitUploadUrl(url: string): { node: string; path: string } {
  const { origin, pathname } = new URL(url);
  const at = pathname.lastIndexOf("/v1/uploads");
  return { node: origin + pathname.slice(0, at), path: pathname.slice(at) };
}

class HttpStack extends DefaultHttpStack {
  override createRequest(method: string, url: string): HttpRequest {
    const { node, path } = splitUploadUrl(url);
    // Only the creation goes to a coordinator.
    return super.createRequest(method, method === "POST" ? url : nodeWays.current(node) + path);
  }
}

export function requestOptions(uploadUrl: () => string | null | undefined): UploadOptions {
  return {
    httpStack: new HttpStack({}),
    onBeforeRequest: (request) => {
      for (const [name, value] of Object.entries({ ...DIRECT, ...authorization() })) request.setHeader(name, value);
    },
    onAfterResponse: async (request, response) => {
      const status = response.getStatus();
      // tus-js-client would create a second upload. After a pause of the computer, the login is renewed in a moment.
      if (request.getMethod() === "HEAD" && (status === 401 || status >= 500))
        throw new Error(`the status is ${status}`);
      const url = response.getHeader("Location") ?? uploadUrl();
      if (url && status < 300) await nodeWays.find(splitUploadUrl(url).node);
    },
  };
}
