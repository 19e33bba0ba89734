/**
 * Mirrors the result of a query. Calls `show` with the objects by key, and with whether they are current.
 * Returns a function that stops it.
 * @type {(url: string, show: (objects: Map<string, unknown>, isCurrent: boolean) => void) => () => void}
 */
export function mirror(url, show) {
  const [PATIENCE_MS, HOUR_MS] = [14000, 3600000];
  let [objects, incoming, isCurrent, lastId] = [new Map(), new Map(), false, ""];
  let [request, began, expiry, silence, isStopped] = [new AbortController(), 0, 0, 0, false];

  function tell() {
    try {
      if (!isStopped) show(objects, isCurrent);
    } catch (error) {
      (self.reportError ?? console.error)(error); // Like an event listener's exception, it must not end the stream.
    }
  }
  function stayCurrentFor(/** @type {number} */ ms) {
    clearTimeout(expiry);
    isCurrent = ms > 0;
    if (isCurrent) expiry = self.setTimeout(stayCurrentFor, ms, 0);
    else if (performance.now() - began > HOUR_MS) request.abort(); // The two clocks may have drifted apart.
    tell();
  }
  function receive(/** @type {string} */ event) {
    const field = (/** @type {string} */ name) => event.match(`(?:^|\n)${name}: ?([^\n]*)`)?.[1];
    const { type, changes = [], elapsed_ms } = JSON.parse(field("data") ?? "{}");
    lastId = field("id") ?? lastId;
    if (type === "reset") incoming = new Map();
    for (const it of changes) "put" in it ? incoming.set(it.put, it.object) : incoming.delete(it.delete);
    if (type === "complete") objects = incoming;
    if (type === "complete" || type === "changes") tell();
    if (type !== "heartbeat") return;
    // It may have waited in buffers, so it counts from the time of the server's read. Release 0.2.9 omits that time.
    const age = elapsed_ms === undefined ? 0 : performance.now() - began - elapsed_ms;
    began += Math.min(age, 0); // This clock is slower than the server's.
    stayCurrentFor(PATIENCE_MS - Math.max(age, 0));
  }
  function expectBytes() {
    clearTimeout(silence);
    silence = self.setTimeout(() => request.abort(), PATIENCE_MS); // A dead connection reports no error.
  }
  async function read() {
    [request, began] = [new AbortController(), performance.now()];
    expectBytes();
    const headers = new Headers(lastId ? { "last-event-id": lastId } : {});
    const { ok, body } = await fetch(url, { signal: request.signal, cache: "no-store", headers });
    const reader = ok ? body?.pipeThrough(new TextDecoderStream()).getReader() : undefined;
    for (let rest = "", part = await reader?.read(); part?.done === false; part = await reader?.read()) {
      expectBytes();
      const events = (rest + part.value).split("\n\n");
      rest = events.pop() ?? "";
      for (const event of events) if (!isStopped) receive(event);
    }
  }
  (async () => {
    while (!isStopped) {
      await read().catch((error) => request.signal.aborted || console.warn(error));
      clearTimeout(silence);
      request.abort();
      stayCurrentFor(0);
      await new Promise((resolve) => setTimeout(resolve, 1000));
    }
  })();
  return () => {
    isStopped = true;
    request.abort();
  };
}
