// The application's own users, cases and slides. They are kept in memory: put your database here.

import { randomBytes } from "node:crypto";

export interface Case {
  id: string;
  owner: string;
}

export interface Slide {
  /** The id of its material in Microtome. */
  id: string;
  case: Case;
  name: string;
  state: "uploading" | "stored" | "unreadable";
  /** The id of its latest analysis. */
  run?: string;
}

function newPassword(): string {
  return randomBytes(12).toString("base64url");
}

export const passwords = { ada: newPassword(), ben: newPassword() };

export const cases: Case[] = [
  { id: "S27-001", owner: "ada" },
  { id: "S27-002", owner: "ada" },
  { id: "S27-003", owner: "ben" },
];

export const slides = new Map<string, Slide>();
