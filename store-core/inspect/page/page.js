// Shows the API live. Data becomes only text nodes, never markup. The address holds the table and the key.

/**
 * @typedef {{ key: string, version: number, object: unknown }} Row
 * @typedef {{ rows: Row[], next: string | null }} Page
 * @typedef {{ position: string, changes?: (Row & { change: string })[] }} Line
 * @typedef {{ id: string, address: string, is_leader: boolean, is_voter: boolean, is_in_contact: boolean, lag: number,
 *   is_flush_overdue: boolean, differing_tables: string[] | null }} Member
 * @typedef {{ name: string, is_active: boolean, keys: number, failing: number, runs: number }} Reconciler
 * @typedef {{ name: string, is_active: boolean, failures: number }} Task
 * @typedef {{ id: string, term: number, certificate_expiry: number | null, members: Member[] }} Cluster
 * @typedef {{ version: number, has_state: boolean, tables: { name: string, objects: number }[], reconcilers: Reconciler[],
 *   cluster: Cluster | null, state_bytes: number | null, quota: number | null, is_flush_overdue: boolean,
 *   is_checkpoint_failing: boolean, tasks?: Task[] }} Overview
 */

const POLL_MS = 1000;
const TIMEOUT_MS = 10000;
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
/** The last key of each earlier page. @type {string[]} */
let cursors = [];

const byId = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const input = (/** @type {string} */ id) => /** @type {HTMLInputElement} */ (byId(id));
const sleep = (/** @type {number} */ ms) => new Promise((wake) => setTimeout(wake, ms));
const address = () => new URLSearchParams(location.hash.slice(1));

/** @type {(tag: string, content: string | Node[], attributes?: Record<string, string>) => HTMLElement} */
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
  const headers = new Headers(token ? { authorization: `Bearer ${token}` } : {});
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

/** @type {(name: string, state: string, look: string, details: string) => HTMLElement} */
function card(name, state, look, details) {
  return element("li", [element("span", name), element("span", state, { class: look }), element("small", details)]);
}

/** @type {(member: Member, own: string) => HTMLElement} */
function memberCard(member, own) {
  const details = `ID ${member.id} · lag ${member.lag}${member.id === own ? " · this member" : ""}`;
  if (member.differing_tables?.length) {
    const advice = "If its objects are the wrong ones, start an empty member, and call Raft::replace_member.";
    return card(member.address, `differs in ${member.differing_tables.join(", ")}`, "bad", `${details}. ${advice}`);
  }
  if (!member.is_in_contact) return card(member.address, "silent", "bad", details);
  if (member.is_flush_overdue) return card(member.address, "disk hangs", "bad", details);
  if (member.is_leader) return card(member.address, "leader", "good", details);
  return card(member.address, member.is_voter ? "follower" : "no vote", "dim", details);
}

/** @type {(reconciler: Reconciler) => HTMLElement} */
function reconcilerCard({ name, is_active, keys, failing, runs }) {
  const details = `keys ${keys} · runs ${runs}`;
  if (failing > 0) return card(name, `${failing} failing`, "bad", details);
  return is_active ? card(name, "active", "good", details) : card(name, "not active here", "dim", details);
}

/** @type {(task: Task) => HTMLElement} */
function taskCard({ name, is_active, failures }) {
  const details = `failures ${failures}`;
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
function showProblems({ is_flush_overdue, is_checkpoint_failing, cluster }) {
  const hours = Math.ceil(((cluster?.certificate_expiry ?? Infinity) - Date.now() / 1000) / 3600);
  const expiry = hours > 0 ? `expires within ${hours} h` : "has expired";
  const problems = [
    is_flush_overdue && "The disk of the log hangs.",
    is_checkpoint_failing && "No checkpoint can be saved, so the log keeps growing.",
    hours <= EXPIRY_WARNING_HOURS && `The certificate of this member ${expiry}.`,
  ];
  fill(byId("problems"), problems.filter(Boolean).join(" "));
}

/** @type {() => Promise<void>} */
async function showOverview() {
  try {
    /** @type {Overview} */
    const overview = await (await request("overview", AbortSignal.timeout(TIMEOUT_MS))).json();
    const { version, has_state, tables, reconcilers, tasks = [], cluster, state_bytes, quota } = overview;
    if (!address().has("table") && tables[0]) location.replace(`#${new URLSearchParams({ table: tables[0].name })}`);
    const items = tables.map(({ name, objects }) => {
      const anchor = link(name, { table: name });
      if (name === address().get("table")) anchor.ariaCurrent = "page";
      return element("li", [anchor, element("span", objects.toLocaleString(), { class: "dim" })]);
    });
    fill(byId("tables"), items);
    fill(byId("members"), cluster?.members.map((member) => memberCard(member, cluster.id)) ?? []);
    fill(byId("reconcilers"), reconcilers.map(reconcilerCard));
    fill(byId("tasks"), tasks.map(taskCard));
    fill(byId("summary"), `version ${version}${cluster ? ` · term ${cluster.term}` : ""}`);
    showSize(state_bytes, quota);
    showProblems(overview);
    const hasLeader = cluster?.members.some((member) => member.is_leader) ?? true;
    const voters = cluster?.members.filter((member) => member.is_voter) ?? [];
    const isCutOff = voters.length > 0 && voters.filter((voter) => voter.is_in_contact).length <= voters.length / 2;
    const problem = isCutOff ? "cut off from the quorum" : hasLeader ? "" : "no leader";
    const age = problem ? `${problem}; the data may be old` : "live";
    fill(byId("status"), has_state ? age : "no state yet; this member waits for its cluster");
    byId("status").className = has_state && !problem ? "good" : "bad";
  } catch (error) {
    fill(byId("status"), explain(error));
    byId("status").className = "bad";
  }
}

/** @type {(value: unknown) => HTMLElement} */
function cell(value) {
  const text = typeof value === "string" ? value : JSON.stringify(value ?? undefined);
  return element("td", text?.slice(0, CELL_CHARS_MAX) ?? "");
}

/** @type {(table: string, page: Page) => void} */
function drawRows(table, { rows, next }) {
  const fields = rows.map(
    ({ object }) => new Map(Object.entries(object instanceof Object ? object : { value: object })),
  );
  const all = [...new Set(fields.flatMap((row) => [...row.keys()]))];
  // The first and the last column stand for the key field and `meta`. The view of one object has all fields.
  const key = all.find((name) => rows.every((row, place) => fields[place].get(name) === row.key));
  const names = all.filter((name) => name !== key && name !== "meta").slice(0, COLUMNS_MAX);
  const titles = rows.length > 0 ? [key ?? "key", ...names, "version"] : [];
  const lines = rows.map((row, place) => {
    const cells = names.map((name) => cell(fields[place].get(name)));
    return element("tr", [element("td", [link(row.key, { table, key: row.key })]), ...cells, cell(row.version)]);
  });
  const isOne = address().has("key");
  fill(
    byId("columns"),
    titles.map((title) => element("th", title, { scope: "col" })),
  );
  fill(byId("rows"), lines);
  fill(byId("message"), rows.length > 0 ? "" : isOne ? "No object has this key." : "No objects.");
  fill(byId("object"), isOne && rows[0] ? JSON.stringify(rows[0].object, null, 2) : "");
  byId("previous").toggleAttribute("disabled", cursors.length === 0);
  byId("next").toggleAttribute("disabled", next === null);
  byId("next").onclick = () => showTable([...cursors, next ?? ""]);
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

/** @type {(response: Response, onLine: (line: Line) => void) => Promise<void>} */
async function readLines(response, onLine) {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines.filter(Boolean)) onLine(JSON.parse(line));
  }
}

/** @type {(signal: AbortSignal, pause: number, work: () => Promise<void>) => Promise<void>} */
async function repeat(signal, pause, work) {
  while (!signal.aborted) {
    try {
      await work();
      await sleep(pause);
    } catch (error) {
      if (!signal.aborted) fill(byId("message"), explain(error));
      await sleep(POLL_MS);
    }
  }
}

/**
 * Shows the page after the last cursor, and keeps it current.
 * @type {(earlier: string[]) => void}
 */
function showTable(earlier) {
  display.abort();
  display = new AbortController();
  cursors = earlier;
  const { signal } = display;
  const [table, key, after] = [address().get("table"), address().get("key"), cursors.at(-1)];
  // Browsers allow few connections to a server, so a hidden tab holds no stream.
  if (table === null || document.hidden) return;
  byId("next").onclick = null;
  const path = `tables/${encodeURIComponent(table)}`;
  const query = new URLSearchParams(key !== null ? { key } : after !== undefined ? { after } : {});
  let [changed, drawn] = [1, 0];
  repeat(signal, REDRAW_MS, async () => {
    const wanted = changed;
    if (drawn === wanted) return;
    drawRows(table, JSON.parse(await (await request(`${path}?${query}`, signal)).text(), exact));
    drawn = wanted;
  });
  repeat(signal, POLL_MS, async () => {
    await readLines(await request(`${path}/changes`, signal), (line) => {
      changed += 1;
      drawChanges(table, line);
    });
  });
}

/** @type {() => void} */
function navigate() {
  const target = address();
  const token = /[#&]token=([^&]*)/.exec(location.hash);
  if (token) {
    sessionStorage.setItem(TOKEN, decodeURIComponent(token[1]));
    target.delete("token");
    history.replaceState(null, "", `#${target}`);
  }
  for (const id of ["columns", "rows", "object", "message", "changes"]) fill(byId(id), "");
  fill(byId("title"), target.get("table") ?? "No table is shown");
  input("key").value = target.get("key") ?? "";
  showTable([]);
  showOverview();
}

byId("login").onsubmit = (event) => {
  event.preventDefault();
  sessionStorage.setItem(TOKEN, input("token").value);
  navigate();
};
byId("search").onsubmit = (event) => {
  event.preventDefault();
  const [table, key] = [address().get("table") ?? "", input("key").value];
  location.hash = `${new URLSearchParams(key ? { table, key } : { table })}`;
};
byId("previous").onclick = () => showTable(cursors.slice(0, -1));
document.onvisibilitychange = () => showTable(cursors);
window.onhashchange = navigate;
navigate();
repeat(new AbortController().signal, POLL_MS, showOverview);
