// Hears from Microtome what has become of a slide. A browser's word that its upload is complete would prove nothing.

import type { Request, Response } from "express";
import { Webhook } from "standardwebhooks";
import { slides } from "./records.ts";
import { Refusal } from "./refusal.ts";
import { settings } from "./settings.ts";

interface Message {
  event: string;
  material: string;
}

const signatures = new Webhook(settings.webhookSecret);

function verify(request: Request): Message {
  try {
    return signatures.verify(request.body, request.headers as Record<string, string>) as Message;
  } catch {
    throw new Refusal(401, "The signature is wrong or too old.");
  }
}

/** A message can come twice, or be about a file that somebody else has put into the space. */
export function receiveWebhook(request: Request, response: Response): void {
  const { event, material } = verify(request);
  const slide = slides.get(material);
  if (slide) {
    if (event === "stored" || event === "unreadable") slide.state = event;
    if (event === "removed") slides.delete(material);
  }
  response.sendStatus(204);
}
