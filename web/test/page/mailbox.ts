// An SMTP server that records the messages it receives.

import { EventEmitter, once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { createInterface } from "node:readline";
import { TIMEOUT_MS } from "./canvas_and_tile_checks.ts";

export class Mailbox {
  private readonly messages: string[] = [];
  private readonly arrivals = new EventEmitter();
  private readonly server = createServer((socket) => {
    let message: string[] | undefined;
    const lines = createInterface({ input: socket });
    socket.on("error", () => lines.close());
    socket.write("220 mailbox\r\n");
    lines.on("line", (line) => {
      if (message === undefined) {
        const command = line.slice(0, 4).toUpperCase();
        if (command === "DATA") message = [];
        socket.write(command === "DATA" ? "354 go on\r\n" : command === "QUIT" ? "221 bye\r\n" : "250 fine\r\n");
      } else if (line === ".") {
        this.messages.push(message.join("\n"));
        message = undefined;
        socket.write("250 kept\r\n");
        this.arrivals.emit("letter");
      } else {
        message.push(line.replace(/^\./, "")); // SMTP doubles a dot at a line's beginning.
      }
    });
  });

  /** Listens, and returns the settings with which a coordinator sends its e-mails here. */
  async start(): Promise<Record<string, string>> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    const { port } = this.server.address() as AddressInfo;
    return {
      MICROTOME_MESSAGES_SMTP: `smtp://127.0.0.1:${port}`,
      MICROTOME_MESSAGES_SMTP_FROM: "microtome@lab.example",
    };
  }

  stop(): void {
    this.server.close();
  }

  /** The link in the next e-mail. */
  async nextLink(): Promise<string> {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    while (this.messages.length === 0) await once(this.arrivals, "letter", { signal });
    // Long lines are broken and `=` is escaped (quoted-printable, RFC 2045).
    const message = (this.messages.shift() ?? "").replaceAll("=\n", "").replaceAll("=3D", "=");
    const link = /https?:\/\/\S+#\S+/.exec(message)?.[0];
    if (link === undefined) throw new Error(`no link in ${message}`);
    return link;
  }
}
