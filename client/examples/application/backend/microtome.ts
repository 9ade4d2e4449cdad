// All that the backend asks of Microtome.

import { Refusal } from "./refusal.ts";
import { settings } from "./settings.ts";

async function call(method: string, path: string, body?: object): Promise<Response> {
  const response = await fetch(settings.server + path, {
    method,
    headers: { Authorization: `Bearer ${settings.token}`, "Content-Type": "application/json" },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(60_000),
  });
  if (!response.ok) {
    // The problem may name what is not this user's, so only the log gets it.
    console.error(`${method} ${path}: ${response.status} ${await response.text()}`);
    throw new Refusal(502, "The slide server has refused that. The application's log says why.");
  }
  return response;
}

export interface Upload {
  id: string;
  /** Has a ticket that writes this one file. */
  upload_url: string;
}

export async function createUpload(user: string, name: string, size: number, node?: string): Promise<Upload> {
  const response = await call("POST", "/v1/materials", { space: settings.space, user, name, size, node });
  const { id, upload_url } = await response.json();
  return { id, upload_url };
}

/** A ticket for the tiles, but neither for the label nor for the file itself. */
export async function createTicket(user: string, material: string): Promise<string> {
  const request = { user, scope: ["pixels"], expires_in_s: settings.ticketSeconds };
  const response = await call("POST", `/v1/materials/${material}/tokens`, request);
  const { token } = await response.json();
  return token;
}

/** Returns the run's id. */
export async function measureTissue(material: string): Promise<string> {
  const response = await call("POST", "/v1/runs", { pipeline: "tissue", inputs: [material] });
  const { id } = await response.json();
  return id;
}

export interface Run {
  state: string;
  result?: Record<string, unknown>;
}

export async function readRun(run: string): Promise<Run> {
  const response = await call("GET", `/v1/runs/${run}`);
  const { state, result } = await response.json();
  return { state, result };
}

export async function remove(material: string): Promise<void> {
  await call("DELETE", `/v1/materials/${material}`);
}
