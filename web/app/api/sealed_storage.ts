// Keeps one user's data in the browser, encrypted. The key is only in memory and comes with the login, so the data outlasts
// an ended session, and the next user can read none of it. Pages on plain HTTP have no Web Crypto, hence the library.

import { xchacha20poly1305 } from "@noble/ciphers/chacha.js";
import { managedNonce } from "@noble/ciphers/utils.js";
import { signal } from "@preact/signals";
import { randomKey } from "./api.ts";

const PREFIX = "microtome.sealed.";
const KEPT_FOR_MS = 30 * 86_400_000;

/** Undefined until the user is known. */
export const sealingKey = signal<Uint8Array | undefined>(undefined);

interface Entry {
  slot: string;
  name: string;
  value: string;
}

export class SealedStorage {
  /** By slot, what was last decrypted. */
  private readonly opened = new Map<string, { stored: string; entry?: Entry }>();

  /** Of more than `entriesMax` entries, of all users, the oldest are dropped. */
  constructor(
    private readonly storage: Storage,
    private readonly kind: string,
    private readonly entriesMax = Infinity,
  ) {
    this.prune();
  }

  getItem(name: string): string | null {
    return this.find(name)?.value ?? null;
  }

  /** Throws if the browser has no room, or the user is not known yet. */
  setItem(name: string, value: string): void {
    if (!sealingKey.value) throw new Error("the user is not known yet");
    const sealed = managedNonce(xchacha20poly1305)(sealingKey.value).encrypt(
      new TextEncoder().encode(JSON.stringify({ name, value })),
    );
    const earlier = this.find(name);
    const base64 = btoa(Array.from(sealed, (byte) => String.fromCharCode(byte)).join(""));
    // Names have case numbers in them, so the slot does not tell the name.
    const slot = earlier?.slot ?? `${PREFIX}${this.kind}.${randomKey()}`;
    this.storage.setItem(slot, `${Date.now()} ${base64}`);
    if (!earlier) this.prune();
  }

  removeItem(name: string): void {
    const found = this.find(name);
    if (found) this.storage.removeItem(found.slot);
  }

  /** This user's. */
  entries(): Entry[] {
    return this.slots().flatMap((slot) => this.open(slot) ?? []);
  }

  private find(name: string): Entry | undefined {
    return this.entries().find((entry) => entry.name === name);
  }

  private open(slot: string): Entry | undefined {
    const stored = this.storage.getItem(slot) ?? "";
    if (sealingKey.value && this.opened.get(slot)?.stored !== stored) {
      try {
        const sealed = Uint8Array.from(atob(stored.split(" ")[1] ?? ""), (character) => character.charCodeAt(0));
        const plain = managedNonce(xchacha20poly1305)(sealingKey.value).decrypt(sealed);
        this.opened.set(slot, { stored, entry: { slot, ...JSON.parse(new TextDecoder().decode(plain)) } });
      } catch {
        // It is another user's.
        this.opened.set(slot, { stored });
      }
    }
    return this.opened.get(slot)?.entry;
  }

  private slots(): string[] {
    return Object.keys(this.storage).filter((slot) => slot.startsWith(`${PREFIX}${this.kind}.`));
  }

  private prune(): void {
    const dated = this.slots().map((slot) => ({ slot, atMs: Number.parseInt(this.storage.getItem(slot) ?? "", 10) }));
    for (const [rank, { slot, atMs }] of dated.sort((a, b) => b.atMs - a.atMs).entries()) {
      if (rank >= this.entriesMax || Date.now() - atMs > KEPT_FOR_MS) this.storage.removeItem(slot);
    }
  }
}
