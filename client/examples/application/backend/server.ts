// Serves the webhook, and to users who are logged in, the page and its API.

import { join } from "node:path";
import express, { type NextFunction, type Request, type Response } from "express";
import basicAuth from "express-basic-auth";
import { api } from "./api.ts";
import { passwords } from "./records.ts";
import { Refusal } from "./refusal.ts";
import { settings } from "./settings.ts";
import { receiveWebhook } from "./webhook.ts";

function protectPage(_request: Request, response: Response, next: NextFunction): void {
  response.set("Content-Security-Policy", "script-src 'self'; base-uri 'none'; frame-ancestors 'none'");
  next();
}

function answerError(error: Error, _request: Request, response: Response, _next: NextFunction): void {
  if (error instanceof Refusal) {
    response.status(error.status).json({ detail: error.message });
    return;
  }
  console.error(error);
  response.status(500).json({ detail: "That has failed. The application's log says why." });
}

const app = express();
// The signature covers the body's exact bytes.
app.post("/webhook", express.raw({ type: "application/json" }), receiveWebhook);
app.use(basicAuth({ users: passwords, challenge: true }));
app.use("/api", api);
app.use(protectPage, express.static(join(import.meta.dirname, "page")));
app.use(answerError);

// Passwords need TLS, so other machines must come through a proxy that has it.
app.listen(settings.port, "127.0.0.1", (error) => {
  if (error) throw error;
  console.log(`The application is ready at http://127.0.0.1:${settings.port}`);
  for (const [user, password] of Object.entries(passwords)) console.log(` ${user}  ${password}`);
});
