// Persistent data of this phone, in IndexedDB.

const NAME = "rowlock-door";
const VERSION = 1;

/**
 * settings: by name. scans: those not sent to the server yet, in order. used: tickets that were used here or are known
 * to be, by event and ticket. list: the door list of the chosen event. history: scans of this phone.
 */
const STORES = {
  settings: {},
  scans: { keyPath: "number", autoIncrement: true },
  used: { keyPath: ["eventId", "ticketId"] },
  list: { keyPath: "ticketId" },
  history: { keyPath: "number", autoIncrement: true },
};

let opened = null;

function open() {
  opened ??= new Promise((resolve, reject) => {
    const request = indexedDB.open(NAME, VERSION);
    request.onupgradeneeded = () => {
      for (const [name, options] of Object.entries(STORES)) request.result.createObjectStore(name, options);
    };
    request.onsuccess = () => {
      // Another tab with a newer page may change the stores.
      request.result.onversionchange = () => request.result.close();
      // Some browsers drop the connection of a page in the background.
      request.result.onclose = () => (opened = null);
      resolve(request.result);
    };
    request.onerror = () => {
      opened = null;
      reject(request.error);
    };
  });
  return opened;
}

/** Runs `act` with the named stores in one transaction, and returns its result once everything is on disk. */
async function transact(names, mode, act) {
  // A scan that was shown as admitted must survive an empty battery.
  const begin = (db) => db.transaction(names, mode, { durability: mode === "readwrite" ? "strict" : "default" });
  let transaction;
  try {
    transaction = begin(await open());
  } catch {
    // The connection was closed: a new one may work.
    opened = null;
    transaction = begin(await open());
  }
  return new Promise((resolve, reject) => {
    const request = act(...[names].flat().map((name) => transaction.objectStore(name)));
    transaction.oncomplete = () => resolve(request?.result);
    transaction.onabort = transaction.onerror = () => reject(transaction.error);
  });
}

export const get = (store, key) => transact(store, "readonly", (it) => it.get(key));
export const all = (store) => transact(store, "readonly", (it) => it.getAll());
export const put = (store, value, key) => transact(store, "readwrite", (it) => it.put(value, key));
export const remove = (store, key) => transact(store, "readwrite", (it) => it.delete(key));

/** Replaces the contents of a store with `values`. */
export const replace = (store, values) =>
  transact(store, "readwrite", (it) => {
    it.clear();
    for (const value of values) it.put(value);
  });

/** Returns the last `count` entries of the history, newest first. Older ones are deleted. */
export async function history(count) {
  const entries = (await all("history")).reverse();
  const last = entries[count];
  if (last) await transact("history", "readwrite", (it) => it.delete(IDBKeyRange.upperBound(last.number)));
  return entries.slice(0, count);
}

/** Asks the browser not to delete this data when it needs room. */
export const keep = () => navigator.storage?.persist?.().catch(() => false);

/** Deletes everything that has visitors' names. */
export const forgetNames = () =>
  transact(["settings", "list", "history"], "readwrite", (settings, ...stores) => {
    settings.delete("listed");
    settings.delete("subscribers");
    for (const store of stores) store.clear();
  });

/** Deletes everything but unsent scans. */
export const forget = () =>
  transact(["settings", "used", "list", "history"], "readwrite", (...stores) => {
    for (const store of stores) store.clear();
  });
