// Requests to the backend and to Microtome.

export function sleep(seconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, seconds * 1000));
}

/** The backend and Microtome both explain a refusal in `detail`. */
export async function accepted(response: Response): Promise<Response> {
  if (response.ok) return response;
  const { detail } = await response.json();
  throw new Error(detail);
}

export async function callBackend<T>(method: string, path: string, body?: object): Promise<T> {
  const headers = { "Content-Type": "application/json" };
  const response = await fetch(`api/${path}`, { method, headers, body: JSON.stringify(body) }).then(accepted);
  return response.json();
}

/** Tries for half a minute, in which the cluster notices a dead node or elects a leader. */
export async function withRetries<T>(attempt: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (tries === 30) throw error;
      await sleep(1);
    }
  }
}
