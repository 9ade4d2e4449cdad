// Incremental parser for server-sent events, following the HTML standard. EventSource cannot set headers, so it would
// expose the page's token in the URL.

export interface ServerEvent {
  kind: string;
  data: string;
}

export class EventParser {
  /** The id of the last complete event that had one. */
  lastId: string | undefined;
  private id: string | undefined;
  private rest = "";
  private kind = "";
  private data: string[] = [];

  /** Returns the events that this chunk completes. */
  feed(chunk: string): ServerEvent[] {
    const text = this.rest + chunk;
    // A "\r\n" may be split across two chunks.
    const lines = text.split(/\r\n|\n|\r(?!$)/);
    this.rest = lines.pop() ?? "";
    return lines.flatMap((line) => this.parseLine(line) ?? []);
  }

  private parseLine(line: string): ServerEvent | undefined {
    if (line === "") {
      const { kind, data } = this;
      this.lastId = this.id;
      this.kind = "";
      this.data = [];
      return data.length === 0 ? undefined : { kind: kind || "message", data: data.join("\n") };
    }
    const colon = line.indexOf(":");
    const field = colon < 0 ? line : line.slice(0, colon);
    const value = colon < 0 ? "" : line.slice(colon + 1).replace(/^ /, "");
    if (field === "event") this.kind = value;
    if (field === "id") this.id = value;
    if (field === "data") this.data.push(value);
    return undefined; // Ignores comments and the fields that only EventSource needs.
  }
}
