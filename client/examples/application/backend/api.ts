// What the page may ask for. To Microtome all slides are the service account's, so each route checks the user here.

import express, { type Request } from "express";
import type { IBasicAuthedRequest } from "express-basic-auth";
import * as microtome from "./microtome.ts";
import { type Case, cases, type Slide, slides } from "./records.ts";
import { Refusal } from "./refusal.ts";
import { settings } from "./settings.ts";

const SIZE_MAX = 20 * 1024 ** 3;

function userOf(request: Request): string {
  return (request as IBasicAuthedRequest).auth.user;
}

function ownCase(request: Request<{ id: string }>): Case {
  const found = cases.find(({ id }) => id === request.params.id);
  if (!found || found.owner !== userOf(request)) throw new Refusal(404, "You have no such case.");
  return found;
}

function ownSlide(request: Request<{ id: string }>): Slide {
  const found = slides.get(request.params.id);
  if (!found || found.case.owner !== userOf(request)) throw new Refusal(404, "You have no such slide.");
  return found;
}

export const api = express.Router();

api.use(express.json(), (request, response, next) => {
  // Browsers send the password with other websites' requests too.
  if (request.get("Sec-Fetch-Site") !== "same-origin") throw new Refusal(403, "Only the page may ask for this.");
  response.set("Cache-Control", "no-store");
  next();
});

api.get("/session", (request, response) => {
  const user = userOf(request);
  const ownCases = cases.filter(({ owner }) => owner === user);
  response.json({ user, cases: ownCases.map(({ id }) => id), nodes: settings.nodes, server: settings.server });
});

api.get("/slides", (request, response) => {
  response.json([...slides.values()].filter((slide) => slide.case.owner === userOf(request)));
});

api.post("/cases/:id/slides", async (request, response) => {
  const chosenCase = ownCase(request);
  const { name, size, node } = request.body ?? {};
  if (typeof name !== "string") throw new Refusal(400, "The file has no name.");
  if (!Number.isInteger(size) || size < 1 || size > SIZE_MAX) throw new Refusal(400, "A file has 1 byte to 20 GiB.");
  if (node !== undefined && !settings.nodes.includes(node)) throw new Refusal(400, "There is no such node.");
  const upload = await microtome.createUpload(userOf(request), name, size, node);
  slides.set(upload.id, { id: upload.id, case: chosenCase, name, state: "uploading" });
  response.status(201).json(upload);
});

api.post("/slides/:id/tickets", async (request, response) => {
  const token = await microtome.createTicket(userOf(request), ownSlide(request).id);
  response.status(201).json({ token, seconds: settings.ticketSeconds });
});

api.post("/slides/:id/analysis", async (request, response) => {
  const slide = ownSlide(request);
  slide.run = await microtome.measureTissue(slide.id);
  response.status(202).json({});
});

api.get("/slides/:id/analysis", async (request, response) => {
  const { run } = ownSlide(request);
  if (!run) throw new Refusal(404, "This slide has no analysis.");
  response.json(await microtome.readRun(run));
});

api.delete("/slides/:id", async (request, response) => {
  const { id } = ownSlide(request);
  await microtome.remove(id);
  slides.delete(id);
  response.json({});
});
