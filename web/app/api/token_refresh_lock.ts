// Lets one tab at a time use a refresh token, because the server ends a session whose token is used repeatedly.
// Web Locks need HTTPS and localStorage has no atomic update, so this uses an IndexedDB transaction.

/** Longer than a request can take, and short enough for the one retry that the server allows within 30 s. */
export const CLAIM_MS = 10_000;
const STORE = "claims";
const KEY = "refresh";

interface Claim {
  version: string;
  atMs: number;
}

/**
 * Returns whether this tab may refresh this version of the login. A claim is never released, because another tab may
 * still read the old version from localStorage just after the refresh.
 */
export async function claimRefresh(version: string): Promise<boolean> {
  let database: IDBDatabase | undefined;
  try {
    database = await openDatabase();
    return await claim(database, version);
  } catch {
    // Without IndexedDB, rely on the focus, which only one tab has.
    return document.hasFocus();
  } finally {
    database?.close();
  }
}

function openDatabase(): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open("microtome.login");
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

function claim(database: IDBDatabase, version: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const transaction = database.transaction(STORE, "readwrite");
    const store = transaction.objectStore(STORE);
    const read = store.get(KEY) as IDBRequest<Claim | undefined>;
    let granted = false;
    read.onsuccess = () => {
      const last = read.result;
      granted = last?.version !== version || Math.abs(Date.now() - last.atMs) > CLAIM_MS;
      if (granted) store.put({ version, atMs: Date.now() } satisfies Claim, KEY);
    };
    transaction.oncomplete = () => resolve(granted);
    transaction.onabort = () => reject(transaction.error);
  });
}
