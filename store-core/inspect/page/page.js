// Shows the API live. Data becomes only text nodes, never markup. The address holds the whole view.

/**
 * @typedef {{ index: string, table: string, key: string }} Reference
 * @typedef {{ key: string, version: number, object: unknown, references?: Reference[] }} Row
 * @typedef {{ rows: Row[], next: string | null, referrers: { table: string, index: string }[] }} Page
 * @typedef {{ name: string, objects: number, indexes: string[] }} Table
 * @typedef {{ position: string, changes?: (Row & { change: string })[] }} Line
 * @typedef {{ id: string, address: string, is_leader: boolean, is_voter: boolean, is_in_contact: boolean, lag: number,
 *   is_flush_overdue: boolean, differing_tables: string[] | null }} Member
 * @typedef {{ name: string, is_active: boolean, keys: number, failing: number, runs: number,
 *   oldest_failures: { key: string, error: string }[] }} Reconciler
 * @typedef {{ name: string, is_active: boolean, failures: number, error: string | null }} Task
 * @typedef {{ kind: string, severity: string, text: string, advice: string }} Problem
 * @typedef {{ id: string, term: number, certificate_expiry: number | null, members: Member[] }} Cluster
 * @typedef {{ version: number, tables: Table[], reconcilers: Reconciler[], tasks: Task[],
 *   cluster: Cluster | null, state_bytes: number | null, quota: number | null, problems: Problem[] }} Overview
 */

const POLL_MS = 1000;
const TIMEOUT_MS = 10000;
/** The server sends a line at least every 5 s. A dead connection reports no error. */
const SILENCE_MS = 14000;
/** However fast a table changes, its rows are read at most this often. */
const REDRAW_MS = 200;
const CHANGES_MAX = 10;
const COLUMNS_MAX = 30;
const CELL_CHARS_MAX = 200;
/** From this share of the quota on, the size is shown as a problem. */
const QUOTA_WARNING = 0.9;
/** A certificate that expires within this many hours is shown as a problem. */
const EXPIRY_WARNING_HOURS = 7 * 24;
const BASE = location.origin + location.pathname.replace(/\/$/, "");
const TOKEN = `token of ${BASE}`;

/** Ends the requests for the rows on display. */
let display = new AbortController();
/** Why the data may be old: according to the overview, the stream of changes, and the last read of the rows. */
const doubts = { overview: "connecting", changes: "", rows: "" };

const byId = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const input = (/** @type {string} */ id) => /** @type {HTMLInputElement} */ (byId(id));
const sleep = (/** @type {number} */ ms) => new Promise((wake) => setTimeout(wake, ms));
const address = () => new URLSearchParams(location.hash.slice(1));

/** @type {(tag: string, content: string | (string | Node)[], attributes?: Record<string, string>) => HTMLElement} */
function element(tag, content, attributes = {}) {
  const node = document.createElement(tag);
  node.append(...[content].flat());
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  return node;
}

/** @type {(text: string, target: Record<string, string>) => HTMLElement} */
function link(text, target) {
  return element("a", text, { href: `#${new URLSearchParams(target)}` });
}

/**
 * Replaces only the nodes that differ, so that the focus and the selection stay.
 * @type {(parent: Node, content: string | Node[]) => void}
 */
function fill(parent, content) {
  const nodes = typeof content !== "string" ? content : content ? [new Text(content)] : [];
  while (parent.childNodes.length > nodes.length) parent.lastChild?.remove();
  nodes.forEach((node, place) => {
    const old = parent.childNodes[place];
    if (!old) parent.appendChild(node);
    else if (old.cloneNode().isEqualNode(node.cloneNode())) fill(old, [...node.childNodes]);
    else old.replaceWith(node);
  });
}

/**
 * Keeps all digits of large integers, if the browser can.
 * @type {(key: string, value: unknown, context?: { source: string }) => unknown}
 */
function exact(_key, value, context) {
  const { rawJSON } = /** @type {{ rawJSON?: (text: string) => unknown }} */ (JSON);
  const isRounded = Number.isInteger(value) && !Number.isSafeInteger(value);
  return isRounded && context && rawJSON ? rawJSON(context.source) : value;
}

/** @type {(path: string, signal: AbortSignal) => Promise<Response>} */
async function request(path, signal) {
  const token = sessionStorage.getItem(TOKEN);
  // A header cannot hold other characters, and no token has them.
  const headers = new Headers(token && /^[!-~]+$/.test(token) ? { authorization: `Bearer ${token}` } : {});
  const response = await fetch(`${BASE}/api/${path}`, { headers, signal });
  const isLocked = response.status === 401;
  byId("login").hidden = !isLocked;
  byId("content").hidden = isLocked;
  if (isLocked) throw new Error(token ? "wrong token" : "token needed");
  if (!response.ok) throw new Error(await response.text());
  return response;
}

/** @type {(error: unknown) => string} */
function explain(error) {
  return error instanceof Error && error.name === "Error" ? error.message : "no connection; retrying";
}

/** @type {(part: keyof typeof doubts, doubt: string) => void} */
function showStatus(part, doubt) {
  doubts[part] = doubt;
  const first = Object.values(doubts).find(Boolean);
  fill(byId("status"), first ?? "live");
  byId("status").className = first ? "bad" : "good";
}

/** @type {(name: string, state: string, look: string, details: string, errors?: string[]) => HTMLElement} */
function card(name, state, look, details, errors = []) {
  const lines = [element("small", details), ...errors.map((error) => element("small", error, { class: "bad" }))];
  return element("li", [element("span", name), element("span", state, { class: look }), ...lines]);
}

/** @type {(member: Member, own: string) => HTMLElement} */
function memberCard(member, own) {
  const details = `ID ${member.id} · lag ${member.lag}${member.id === own ? " · this member" : ""}`;
  if (member.differing_tables?.length) {
    return card(member.address, `differs in ${member.differing_tables.join(", ")}`, "bad", details);
  }
  if (!member.is_in_contact) return card(member.address, "silent", "bad", details);
  if (member.is_flush_overdue) return card(member.address, "disk hangs", "bad", details);
  if (member.is_leader) return card(member.address, "leader", "good", details);
  return card(member.address, member.is_voter ? "follower" : "no vote", "dim", details);
}

/** @type {(reconciler: Reconciler) => HTMLElement} */
function reconcilerCard({ name, is_active, keys, failing, runs, oldest_failures }) {
  const details = `keys ${keys} · runs ${runs}`;
  const errors = oldest_failures.map(({ key, error }) => `key ${key}: ${error}`);
  if (failing > 0) return card(name, `${failing} failing`, "bad", details, errors);
  return is_active ? card(name, "active", "good", details) : card(name, "not active here", "dim", details);
}

/** @type {(task: Task) => HTMLElement} */
function taskCard({ name, is_active, failures, error }) {
  const details = `failures ${failures}`;
  if (error !== null) return card(name, "failing", "bad", details, [error]);
  return is_active ? card(name, "active", "good", details) : card(name, "not active here", "dim", details);
}

/** @type {(bytes: number) => string} */
function sizeText(bytes) {
  const power = [1, 2, 3].filter((exponent) => bytes >= 1024 ** exponent).length;
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${["B", "KiB", "MiB", "GiB"][power]}`;
}

/** @type {(bytes: number | null, quota: number | null) => void} */
function showSize(bytes, quota) {
  const limit = quota === null ? "no quota" : `quota ${sizeText(quota)}`;
  fill(byId("size"), bytes === null ? "" : `size ${sizeText(bytes)} · ${limit}`);
  byId("size").className = bytes !== null && quota !== null && bytes >= quota * QUOTA_WARNING ? "bad" : "dim";
}

/** @type {(overview: Overview) => void} */
function showProblems({ problems, cluster }) {
  const hours = Math.ceil(((cluster?.certificate_expiry ?? Infinity) - Date.now() / 1000) / 3600);
  const expiry = { text: `the certificate of this member expires within ${hours} h`, advice: "renew it" };
  const all = hours > 0 && hours <= EXPIRY_WARNING_HOURS ? [...problems, expiry] : problems;
  const line = (/** @type {typeof expiry} */ { text, advice }) =>
    element("li", [element("strong", text, { class: "bad" }), element("span", advice)]);
  fill(byId("problems"), all.map(line));
}

/** @type {(table?: Table) => void} */
function showIndexes(table) {
  const option = (/** @type {string} */ value) =>
    element("option", value || "primary key", value === address().get("index") ? { value, selected: "" } : { value });
  fill(byId("index"), table?.indexes.length ? ["", ...table.indexes].map(option) : []);
}

/** @type {() => Promise<void>} */
async function showOverview() {
  try {
    /** @type {Overview} */
    const overview = await (await request("overview", AbortSignal.timeout(TIMEOUT_MS))).json();
    const { version, tables, reconcilers, tasks, cluster, state_bytes, quota, problems } = overview;
    if (!address().has("table") && tables[0]) location.replace(`#${new URLSearchParams({ table: tables[0].name })}`);
    const items = tables.map(({ name, objects }) => {
      const anchor = link(name, { table: name });
      if (name === address().get("table")) anchor.ariaCurrent = "page";
      return element("li", [anchor, element("span", objects.toLocaleString(), { class: "dim" })]);
    });
    fill(byId("tables"), items);
    showIndexes(tables.find(({ name }) => name === address().get("table")));
    fill(byId("members"), cluster?.members.map((member) => memberCard(member, cluster.id)) ?? []);
    fill(byId("reconcilers"), reconcilers.map(reconcilerCard));
    fill(byId("tasks"), tasks.map(taskCard));
    fill(byId("summary"), `version ${version}${cluster ? ` · term ${cluster.term}` : ""}`);
    showSize(state_bytes, quota);
    showProblems(overview);
    // A member with such a problem gets no new changes, or cannot tell.
    const worst = problems.find(({ severity }) => severity !== "warning");
    showStatus("overview", worst ? `${worst.text}; the data may be old` : "");
  } catch (error) {
    showStatus("overview", explain(error));
  }
}

/**
 * Quotes a text that would look like another one, and escapes its invisible characters.
 * @type {(text: string) => string}
 */
function unambiguous(text) {
  if (!/^$|^\s|\s$|\s\s|[\p{Cc}\p{Cf}]/u.test(text)) return text;
  return JSON.stringify(text).replace(/[\p{Cc}\p{Cf}]/gu, (it) => `\\u{${it.codePointAt(0)?.toString(16)}}`);
}

/** @type {(value: unknown) => HTMLElement} */
function cell(value) {
  const text = typeof value === "string" && value ? unambiguous(value) : JSON.stringify(value ?? undefined);
  const shown = text?.slice(0, CELL_CHARS_MAX) ?? "";
  return element("td", shown, { title: shown });
}

/**
 * Returns an object with readable times in its `meta`, which has them as seconds and nanoseconds.
 * @type {(object: unknown) => unknown}
 */
function withTimes(object) {
  if (!(object instanceof Object && "meta" in object && object.meta instanceof Object)) return object;
  const readable = (/** @type {[string, unknown]} */ [name, value]) => {
    const isTime = ["created", "updated"].includes(name) && Array.isArray(value);
    return [name, isTime ? new Date(value[0] * 1e3 + value[1] / 1e6).toJSON() : value];
  };
  return { ...object, meta: Object.fromEntries(Object.entries(object.meta).map(readable)) };
}

/**
 * Goes to the page after these keys, which are the last ones of the earlier pages.
 * @type {(cursors: string[]) => void}
 */
function turnTo(cursors) {
  const target = address();
  target.delete("after");
  for (const key of cursors) target.append("after", key);
  location.hash = `${target}`;
}

/** @type {(reference: Reference) => HTMLElement} */
function linkTo({ table, key }) {
  return link(unambiguous(key), { table, key });
}

/**
 * Links the objects to which one refers, and those that refer to it.
 * @type {(row: Row, referrers: Page["referrers"]) => HTMLElement[]}
 */
function linksOf({ key: value, references = [] }, referrers) {
  const line = (/** @type {string} */ label, /** @type {HTMLElement} */ anchor) =>
    element("li", [element("span", label, { class: "dim" }), anchor]);
  return [
    ...references.map((it) => line(`${it.index} refers to ${it.table}`, linkTo(it))),
    ...referrers.map(({ table, index }) => line("referred to by", link(`${table}.${index}`, { table, index, value }))),
  ];
}

/** @type {(table: string, page: Page) => void} */
function drawRows(table, { rows, next, referrers }) {
  const fields = rows.map(
    ({ object }) => new Map(Object.entries(object instanceof Object ? object : { value: object })),
  );
  const all = [...new Set(fields.flatMap((row) => [...row.keys()]))];
  // The first and the last column stand for the key field and `meta`. The view of one object has all fields.
  const textOf = (/** @type {unknown} */ value) => (typeof value === "string" ? value : JSON.stringify(value));
  const key = all.find((name) => rows.every((row, place) => textOf(fields[place].get(name)) === row.key));
  const names = all.filter((name) => name !== key && name !== "meta").slice(0, COLUMNS_MAX);
  const titles = rows.length > 0 ? [key ?? "key", ...names, "version"] : [];
  const lines = rows.map((row, place) => {
    const cells = names.map((name) => {
      const links = (row.references ?? []).filter(({ index }) => index === name).flatMap((it) => [", ", linkTo(it)]);
      return links.length > 0 ? element("td", links.slice(1)) : cell(fields[place].get(name));
    });
    const anchor = link(unambiguous(row.key), { table, key: row.key });
    return element("tr", [element("td", [anchor], { title: row.key }), ...cells, cell(row.version)]);
  });
  const [isOne, cursors] = [address().has("key"), address().getAll("after")];
  const none = isOne ? "No object has this key." : address().has("index") ? "No object has this value." : "No objects.";
  const lack = cursors.length > 0 ? "No further objects." : none;
  fill(
    byId("columns"),
    titles.map((title) => element("th", title, { scope: "col" })),
  );
  fill(byId("rows"), lines);
  fill(byId("message"), rows.length > 0 ? "" : lack);
  fill(byId("links"), isOne && rows[0] ? linksOf(rows[0], referrers) : []);
  fill(byId("object"), isOne && rows[0] ? JSON.stringify(withTimes(rows[0].object), null, 2) : "");
  byId("previous").toggleAttribute("disabled", cursors.length === 0);
  byId("next").toggleAttribute("disabled", next === null);
  byId("previous").onclick = () => turnTo(cursors.slice(0, -1));
  byId("next").onclick = () => turnTo([...cursors, next ?? ""]);
  fill(byId("place"), cursors.length > 0 ? `page ${cursors.length + 1}` : "");
}

/** @type {(table: string, line: Line) => void} */
function drawChanges(table, { position, changes = [] }) {
  const list = byId("changes");
  for (const { key, change } of changes.slice(-CHANGES_MAX)) {
    const look = { created: "good", deleted: "bad" }[change] ?? "";
    const version = element("span", position.split("@")[0], { class: "dim" });
    list.prepend(element("li", [version, element("span", change, { class: look }), link(key, { table, key })]));
  }
  while (list.children.length > CHANGES_MAX) list.lastChild?.remove();
}

/**
 * Reads a stream until it ends or falls silent. `onLine` gets `undefined` for a sign of life.
 * @type {(path: string, signal: AbortSignal, onLine: (line?: Line) => void) => Promise<never>}
 */
async function readLines(path, signal, onLine) {
  const silence = new AbortController();
  const expectBytes = () => setTimeout(() => silence.abort(), SILENCE_MS);
  let timer = expectBytes();
  const response = await request(path, AbortSignal.any([signal, silence.signal]));
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) {
    clearTimeout(timer);
    timer = expectBytes();
    const lines = (rest + part.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) onLine(line ? JSON.parse(line) : undefined);
  }
  throw new Error("the stream of changes has ended; retrying");
}

/** @type {(part: keyof typeof doubts, signal: AbortSignal, pause: number, work: () => Promise<void>) => Promise<void>} */
async function repeat(part, signal, pause, work) {
  while (!signal.aborted) {
    try {
      await work();
      await sleep(pause);
    } catch (error) {
      if (signal.aborted) return;
      showStatus(part, explain(error));
      if (part === "rows") fill(byId("message"), explain(error));
      await sleep(POLL_MS);
    }
  }
}

/**
 * Shows the rows that the address names, and keeps them current.
 * @type {() => void}
 */
function showTable() {
  display.abort();
  display = new AbortController();
  const { signal } = display;
  // Of several `after`, the last one stays.
  const { table, ...selection } = Object.fromEntries(address());
  doubts.rows = "";
  showStatus("changes", table === undefined ? "" : "connecting");
  // Browsers allow few connections to a server, so a hidden tab holds no stream.
  if (table === undefined || document.hidden) return;
  byId("next").onclick = null;
  const path = `tables/${encodeURIComponent(table)}`;
  const query = new URLSearchParams(selection);
  let [changed, drawn] = [1, 0];
  repeat("rows", signal, REDRAW_MS, async () => {
    const wanted = changed;
    if (drawn === wanted) return;
    const response = await request(`${path}?${query}`, AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]));
    drawRows(table, JSON.parse(await response.text(), exact));
    drawn = wanted;
    showStatus("rows", "");
  });
  repeat("changes", signal, POLL_MS, () =>
    readLines(`${path}/changes`, signal, (line) => {
      showStatus("changes", "");
      if (!line) return;
      changed += 1;
      drawChanges(table, line);
    }),
  );
}

/** @type {() => void} */
function navigate() {
  const target = address();
  // A token may have a `+`, which would otherwise stand for a space.
  const token = new URLSearchParams(location.hash.slice(1).replaceAll("+", "%2B")).get("token");
  if (token !== null) {
    sessionStorage.setItem(TOKEN, token);
    target.delete("token");
    history.replaceState(null, "", `#${target}`);
  }
  for (const id of ["index", "columns", "rows", "links", "object", "message", "changes", "place"]) fill(byId(id), "");
  fill(byId("title"), target.get("table") ?? "No table is shown");
  input("value").value = target.get("key") ?? target.get("value") ?? "";
  byId("scroll").scrollTop = 0;
  showTable();
  showOverview();
}

byId("login").onsubmit = (event) => {
  event.preventDefault();
  sessionStorage.setItem(TOKEN, input("token").value.trim());
  navigate();
};
byId("search").onsubmit = (event) => {
  event.preventDefault();
  const [table, index, value] = [address().get("table") ?? "", input("index").value, input("value").value];
  const selection = !value ? {} : index ? { index, value } : { key: value };
  location.hash = `${new URLSearchParams(Object.entries({ table, ...selection }))}`;
};
// A new tab has no token of its own, so it asks the other tabs of this page.
const tabs = new BroadcastChannel(TOKEN);
tabs.onmessage = ({ data: token }) => {
  const own = sessionStorage.getItem(TOKEN);
  if (token === null && own !== null && byId("login").hidden) tabs.postMessage(own);
  if (token === null || own !== null) return;
  sessionStorage.setItem(TOKEN, token);
  navigate();
};
tabs.postMessage(null);
document.onvisibilitychange = showTable;
window.onhashchange = navigate;
navigate();
repeat("overview", new AbortController().signal, POLL_MS, showOverview);
