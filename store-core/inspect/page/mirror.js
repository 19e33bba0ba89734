/**
 * Mirrors the result of a query. Calls `show` with the objects by key, with whether they are current, and with the
 * last failure if they are not. An integer that a number cannot hold is a `BigInt`. Returns a function that stops it.
 * Each request gets the headers that `getHeaders` returns then, such as a bearer token.
 * @type {(url: string, show: (objects: Map<string, unknown>, isCurrent: boolean, error?: Error) => void,
 *   getHeaders?: () => HeadersInit) => () => void}
 */
export function mirror(url, show, getHeaders = () => ({})) {
  const [PATIENCE_MS, HOUR_MS, PAUSE_MS, PAUSE_MAX_MS] = [14000, 3600000, 1000, 300000];
  const STAY_MS = 120000;
  const SILENT =
    "the server is silent; if each connection ends like this, a proxy buffers the stream, so turn that off";
  let [objects, incoming, isCurrent, lastId] = [new Map(), new Map(), false, ""];
  let [request, began, expiry, silence, isStopped] = [new AbortController(), 0, 0, 0, false];
  /** The keys of `incoming` that are strings such as "80", whose text a key of another type can have, too. */
  let strings = new Set();
  /** @type {Error | undefined} */
  let failure;
  let [pause, retry, isHopeless] = [PAUSE_MS, 0, false];
  /** A rolling restart gathers the mirrors on few servers. So a resumable one asks the balancer again after a while. */
  let [movesAt, isMoving] = [Infinity, false];

  function tell() {
    try {
      if (!isStopped) show(objects, isCurrent, failure);
    } catch (error) {
      (self.reportError ?? console.error)(error); // Like an event listener's exception, it must not end the stream.
    }
  }
  function stayCurrentFor(/** @type {number} */ ms) {
    clearTimeout(expiry);
    isCurrent = ms > 0;
    failure = isCurrent ? undefined : (failure ?? new Error("the server's heartbeat is late"));
    if (isCurrent) expiry = self.setTimeout(stayCurrentFor, ms, 0);
    else if (performance.now() - began > HOUR_MS) request.abort(failure); // The two clocks may have drifted apart.
    tell();
  }
  /** @type {(change: { put?: string, delete?: string, is_string?: boolean, object?: unknown }) => void} */
  function apply({ put, delete: deleted, is_string = false, object }) {
    if (put === undefined) {
      incoming.delete(deleted);
      strings.delete(deleted);
    } else if (incoming.has(put) && strings.has(put) !== is_string) {
      isHopeless = true;
      throw new Error(`two keys have the text ${put}; remove #[serde(untagged)] from the key's type`);
    } else {
      incoming.set(put, object);
      if (is_string) strings.add(put);
    }
  }
  function receive(/** @type {string} */ event) {
    const field = (/** @type {string} */ name) => event.match(`(?:^|\n)${name}: ?([^\n]*)`)?.[1];
    const { type, changes = [], elapsed_ms, message } = parseExactly(field("data") ?? "{}");
    if (type === "error") throw new Error(`the server has ended the stream: ${message}`);
    lastId = field("id") ?? lastId;
    if (type === "reset") [incoming, strings] = [new Map(), new Set()];
    for (const change of changes) apply(change);
    if (type === "complete") objects = incoming;
    if (type === "complete" || type === "changes") tell();
    if (type !== "heartbeat") return;
    // It may have waited in buffers, so it counts from the time of the server's read.
    const age = performance.now() - began - elapsed_ms;
    began += Math.min(age, 0); // This clock is slower than the server's.
    stayCurrentFor(PATIENCE_MS - Math.max(age, 0));
    isMoving = lastId !== "" && performance.now() >= movesAt;
  }
  function expectBytes() {
    clearTimeout(silence);
    // A dead connection reports no error.
    silence = self.setTimeout(() => request.abort(new Error(SILENT)), PATIENCE_MS);
  }
  /** Reads one connection, and throws why it has ended, unless the mirror moves. */
  async function read() {
    [request, began, pause, isMoving] = [new AbortController(), performance.now(), PAUSE_MS, false];
    expectBytes();
    const headers = new Headers(getHeaders());
    if (lastId) headers.set("last-event-id", lastId);
    const response = await fetch(url, { signal: request.signal, cache: "no-store", headers });
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    const type = response.headers.get("content-type") ?? "";
    if (!response.ok) {
      const after = response.headers.get("retry-after") ?? ""; // Seconds, or a date.
      const wanted = /^\d+$/.test(after) ? Number(after) * 1000 : Date.parse(after) - Date.now();
      if (wanted > pause) pause = Math.min(wanted, PAUSE_MAX_MS);
      const isText = /^text\/plain|json/.test(type);
      const text = isText ? (await reader?.read())?.value?.slice(0, 1000) : response.statusText;
      throw new Error(`the server has answered with status ${response.status}: ${text ?? ""}`);
    }
    for (let rest = "", part = await reader?.read(); part?.done === false; part = await reader?.read()) {
      expectBytes();
      const events = (rest + part.value).split("\n\n");
      rest = events.pop() ?? "";
      for (const event of events) if (!isStopped) receive(event);
      if (isMoving) return;
    }
    throw new Error(type.startsWith("text/event-stream") ? "the stream has ended" : `this is no stream, but ${type}`);
  }
  async function connect() {
    await read().catch((thrown) => {
      const error = request.signal.reason ?? thrown;
      if (!isStopped && error.message !== failure?.message) console.warn(error);
      [failure, isMoving] = [error, false];
    });
    clearTimeout(silence);
    request.abort();
    movesAt = isMoving ? Infinity : performance.now() + STAY_MS * (1 + Math.random());
    if (!isMoving) stayCurrentFor(0);
    if (!isStopped && !isHopeless) retry = self.setTimeout(connect, isMoving ? 0 : pause);
  }
  connect();
  return () => {
    isStopped = true;
    clearTimeout(retry);
    request.abort();
  };
}

/**
 * Like `JSON.parse`, which would round large integers. They pass through it as strings with a random mark.
 * @type {typeof JSON.parse}
 */
function parseExactly(json) {
  if (!/[:,[\s]-?\d{16}/.test(json)) return JSON.parse(json);
  const mark = `${crypto.getRandomValues(new Uint32Array(4))}:`;
  const marked = json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${mark}${token}"` : token,
  );
  const isMarked = (/** @type {unknown} */ value) => typeof value === "string" && value.startsWith(mark);
  return JSON.parse(marked, (_, value) => (isMarked(value) ? BigInt(value.slice(mark.length)) : value));
}
