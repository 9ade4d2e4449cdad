// The backend's settings, from environment variables.

function required(name: string): string {
  const value = process.env[name];
  if (!value) {
    console.error(`${name} is not set: see "Build it into your application" in Microtome's guide`);
    process.exit(2);
  }
  return value;
}

export const settings = {
  /** A coordinator's address, which browsers call too. */
  server: required("MICROTOME_SERVER").replace(/\/$/, ""),
  /** The service account's token. It never leaves the backend. */
  token: required("MICROTOME_TOKEN"),
  space: required("MICROTOME_SPACE"),
  webhookSecret: required("WEBHOOK_SECRET"),
  /** The names of the nodes that users may choose for an upload. */
  nodes: process.env.UPLOAD_NODES?.split(",") ?? [],
  ticketSeconds: Number(process.env.TICKET_SECONDS ?? 300),
  port: Number(process.env.PORT ?? 3000),
};
