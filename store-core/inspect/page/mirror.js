/**
 * Mirrors the result of a query. Calls `show` with the objects by key, and with whether they are current.
 * Returns a function that stops it.
 * @type {(url: string, show: (objects: Map<string, unknown>, isCurrent: boolean) => void) => () => void}
 */
export function mirror(url, show) {
  const PATIENCE_MS = 14000;
  let [objects, incoming, isCurrent, expiry, retry] = [new Map(), new Map(), false, 0, 0];
  /** @type {EventSource | undefined} */
  let source;

  function setCurrent(/** @type {boolean} */ value) {
    clearTimeout(expiry);
    if (value) expiry = self.setTimeout(setCurrent, PATIENCE_MS, false);
    isCurrent = value;
    show(objects, isCurrent);
  }
  function connectIn(/** @type {number} */ ms) {
    clearTimeout(retry);
    retry = self.setTimeout(connect, ms);
  }
  function connect() {
    source?.close();
    source = new EventSource(url);
    connectIn(PATIENCE_MS); // A dead connection reports no error.
    source.onerror = () => {
      // The browser reconnects by itself, but not after a proxy's 502.
      connectIn(source?.readyState === EventSource.CLOSED ? 1000 : PATIENCE_MS);
      setCurrent(false);
    };
    source.onmessage = ({ data }) => {
      connectIn(PATIENCE_MS);
      const { type, changes = [] } = JSON.parse(data);
      if (type === "reset") incoming = new Map();
      for (const it of changes) "put" in it ? incoming.set(it.put, it.object) : incoming.delete(it.delete);
      if (type === "complete") objects = incoming;
      if (type === "complete" || type === "changes") show(objects, isCurrent);
      if (type === "heartbeat") setCurrent(true);
    };
  }
  connect();
  return () => {
    source?.close();
    [expiry, retry].forEach(clearTimeout);
  };
}
