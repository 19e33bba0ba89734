// Tests `mirror.js` in headless Chromium, behind nginx with its default settings, against three processes of the example
// `live_list`. The members reach each other through relays, which find the calling process in Linux's `/proc`.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { browser, findProgram, TARGET } from "./programs.js";

/** @typedef {import("node:net").Socket} Socket */

const IDS = [1, 2, 3];
const PROXY = "http://127.0.0.1:8110";
const dir = mkdtempSync(join(tmpdir(), "mirror-"));
/** The members by ID; nginx has 0. @type {Map<number, import("node:child_process").ChildProcess>} */
const processes = new Map();
/** The connections between members, with the IDs of their ends. @type {Map<Socket, (number | undefined)[]>} */
const links = new Map();
let cutOff = 0;

/** @type {(id: number, env?: Record<string, string>) => void} */
function start(id, env = {}) {
  const program = `${TARGET}/debug/examples/live_list`;
  const all = { LISTEN: `127.0.0.1:712${id}`, ...env };
  processes.set(id, spawn(program, [`${id}`], { cwd: dir, env: all, stdio: "inherit" }));
}

/** Returns the exit code. @type {(id: number, signal: NodeJS.Signals) => Promise<number | null>} */
async function stop(id, signal) {
  const child = processes.get(id);
  return child?.kill(signal) ? (await once(child, "exit", { signal: AbortSignal.timeout(30000) }))[0] : null;
}

/** @type {(socket: Socket) => number | undefined} */
function caller({ remotePort, localPort }) {
  const ends = [remotePort, localPort].map((port) => `0100007F:${port?.toString(16).toUpperCase().padStart(4, "0")}`);
  const lines = readFileSync("/proc/net/tcp", "utf8").split("\n");
  const line = lines.find((it) => it.includes(ends.join(" ")));
  const inode = `socket:[${line?.trim().split(/ +/)[9]}]`;
  return IDS.find((id) => {
    const files = `/proc/${processes.get(id)?.pid}/fd`;
    try {
      return readdirSync(files).some((file) => readlinkSync(join(files, file)) === inode);
    } catch {
      return false;
    }
  });
}

/** Cuts off one member; 0 reconnects it. @type {(id: number) => void} */
function cut(id) {
  cutOff = id;
  for (const [socket, ends] of links) if (ends.includes(id) || ends.includes(undefined)) socket.destroy();
}

/** @type {(id: number) => void} */
function relay(id) {
  const server = createServer({ noDelay: true }, (from) => {
    const to = connect({ port: 7120 + id, host: "127.0.0.1", noDelay: true });
    links.set(from, [id, caller(from)]);
    const close = () => links.delete(from.destroy()) && to.destroy();
    for (const socket of [from, to]) socket.on("error", close).on("close", close);
    from.pipe(to).pipe(from);
    cut(cutOff);
  });
  server.listen(7110 + id, "127.0.0.1").unref();
}

/** `/ID/` goes to one member, and all other paths to any. @type {() => void} */
function startNginx() {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const settings = `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${temporary.join(" ")}
      upstream members { ${IDS.map((id) => `server 127.0.0.1:811${id};`).join(" ")} }
      server { listen 127.0.0.1:8110; location / { proxy_pass http://members; }
        ${IDS.map((id) => `location /${id}/ { proxy_pass http://127.0.0.1:811${id}/; }`).join(" ")} } }`;
  writeFileSync(join(dir, "nginx.conf"), settings);
  processes.set(0, spawn(findProgram("nginx"), ["-p", dir, "-c", "nginx.conf", "-e", "nginx.log"]));
}

/** @type {<T>(attempt: () => Promise<T>) => Promise<T>} */
async function eventually(attempt) {
  for (const end = Date.now() + 60000; ; await sleep(100)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

/** @type {(id: number, path: string, body?: unknown) => Promise<Response>} */
function call(id, path, body) {
  const options = { method: "PUT", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  return eventually(async () => {
    const response = await fetch(`${PROXY}/${id}/${path}`, body === undefined ? {} : options);
    return response.ok ? response : assert.fail(await response.text());
  });
}

after(async () => {
  await Promise.all([0, ...IDS].map((id) => stop(id, "SIGKILL")));
  rmSync(dir, { recursive: true });
});

test("a mirror is right, or says that it is stale", async (context) => {
  const certify = () => execFileSync(`${TARGET}/debug/examples/live_list`, { cwd: dir });
  startNginx();
  IDS.forEach(relay);
  certify();
  for (const id of IDS) start(id);
  /** @type {Record<string, { text: string, letters?: number }>} */
  let expected = {};
  /** @type {(member: number, key: string, text: string | null) => Promise<void>} */
  async function write(member, key, text) {
    await call(member, `notes/${key}`, text);
    if (text === null) delete expected[key];
    else expected[key] = { text };
  }
  await write(1, "9007199254740992", "2^53");
  await write(2, "9007199254740993", "<b>\n\ndata: more");

  const [page, inspector] = [await browser.newPage(), await browser.newPage()];
  await page.goto(`${PROXY}/1/notes`);
  const paths = ["/events", ...IDS.map((id) => `/${id}/events`)];
  const content = `${readFileSync(join(import.meta.dirname, "mirror.js"))}
    self.seen = ${JSON.stringify(paths)}.map((path) => {
      const states = [];
      mirror(path, (objects, isCurrent) => states.push(isCurrent ? Object.fromEntries(objects) : "stale"));
      return states;
    });`;
  await page.addScriptTag({ type: "module", content });
  /** @type {(id: number) => Promise<unknown[]>} */
  const seen = (id) => page.evaluate(`seen[${id}]`);
  const forget = () => page.evaluate("for (const states of seen) states.splice(0, states.length - 1)");
  /** @type {(state: unknown, ids?: number[]) => Promise<void>} */
  async function shows(state, ids = [0, ...IDS]) {
    for (const id of ids) await eventually(async () => assert.deepEqual((await seen(id)).at(-1), state, paths[id]));
  }
  /** @type {(id: number, what: string) => Promise<void>} */
  async function notices(id, what) {
    const began = Date.now();
    await shows("stale", [id]);
    context.diagnostic(`${what} was noticed after ${Date.now() - began} ms`);
  }

  await context.test("large keys stay apart", async () => {
    await shows(expected);
    await write(3, "9007199254740993", null);
    await shows(expected);
  });

  await context.test("an exception in `show` is reported, and the mirror goes on", async () => {
    const content = `${readFileSync(join(import.meta.dirname, "mirror.js"))}
      mirror("/1/events", (objects, isCurrent) => {
        if (objects.get("5")?.text === "bad") throw new Error("cannot show it");
        self.fragile = [objects.get("5")?.text, isCurrent];
      });`;
    const other = await browser.newPage();
    await other.goto(`${PROXY}/1/notes`);
    await other.addScriptTag({ type: "module", content });
    await Promise.all([other.waitForEvent("pageerror"), write(1, "5", "bad")]);
    await write(1, "5", "good");
    await eventually(async () => assert.deepEqual(await other.evaluate("self.fragile"), ["good", true]));
    await other.close();
    await write(1, "5", null);
  });

  await context.test("a failover ends only the streams of the killed leader", async () => {
    /** @type {{ id: string, is_leader: boolean }[]} */
    const members = (await (await call(1, "api/overview")).json()).cluster.members;
    const leader = Number(members.find((member) => member.is_leader)?.id);
    const others = IDS.filter((id) => id !== leader);
    await forget();
    const refused = page.waitForResponse((response) => response.status() === 502);
    await stop(leader, "SIGKILL");
    await write(others[0], "1", "after the failover");
    await refused;
    start(leader);
    await shows(expected);
    // The start, the change, and three heartbeats.
    for (const id of others) await eventually(async () => assert((await seen(id)).length >= 5));
    for (const id of others) assert(!(await seen(id)).includes("stale"));
  });

  await context.test("a member that is cut off, or frozen, is not current", async () => {
    await inspector.goto(`${PROXY}/2/`);
    await inspector.getByText("live", { exact: true }).waitFor();
    cut(2);
    await Promise.all([write(1, "2", "during the partition"), notices(2, "a partition")]);
    await forget();
    await inspector.getByText("with a leader; the data may be old").waitFor();
    await shows(expected, [0, 1, 3]);
    cut(0);
    await shows(expected);
    assert((await seen(2)).every((state) => state === "stale" || isDeepStrictEqual(state, expected)));
    processes.get(3)?.kill("SIGSTOP");
    await notices(3, "a dead connection");
    processes.get(3)?.kill("SIGCONT");
    await shows(expected);
  });

  await context.test("the page shows why a reconciler and a task fail, until they work again", async () => {
    /** @type {{ id: string, is_leader: boolean }[]} */
    const members = (await (await call(1, "api/overview")).json()).cluster.members;
    await inspector.goto(`${PROXY}/${members.find((member) => member.is_leader)?.id}/`);
    rmSync(join(dir, "copies"), { recursive: true });
    await write(1, "6", "not copied");
    await inspector.locator("#reconcilers").getByText("key 6: cannot write copies/6: No such file").waitFor();
    await inspector.locator("#tasks").getByText("cannot read copies: No such file").waitFor();
    await inspector.locator("#problems").getByText("keeps failing").waitFor({ timeout: 300000 });
    await inspector.screenshot({ path: `${TARGET}/page/failing.png` });
    mkdirSync(join(dir, "copies"));
    await inspector.locator("aside .bad, #problems li").first().waitFor({ state: "detached", timeout: 300000 });
  });

  await context.test("a restore takes the mirror back", async () => {
    await call(1, "backup", null);
    const saved = structuredClone(expected);
    await write(1, "3", "lost");
    await shows(expected);
    await Promise.all(IDS.map((id) => stop(id, "SIGKILL")));
    for (const id of IDS) rmSync(join(dir, `${id}`), { recursive: true });
    certify();
    for (const id of IDS) start(id, { RESTORE: "backup" });
    expected = saved;
    await write(1, "4", "after the restore");
    await shows(expected);
  });

  await context.test("a rollout adds its field to unchanged objects", async () => {
    for (const note of Object.values(expected)) note.letters = note.text.length;
    for (const id of IDS) {
      assert.equal(await stop(id, "SIGTERM"), 0);
      start(id, { REVISION: "2" });
      await shows(expected, [id]);
    }
    await shows(expected);
  });

  await context.test("on a slow link, a mirror loads, and is stale while it is behind", async () => {
    const slow = await browser.newPage();
    await slow.goto(`${PROXY}/1/notes`);
    const network = await slow.context().newCDPSession(slow);
    const link = { offline: false, latency: 0, downloadThroughput: 8000, uploadThroughput: -1 };
    await network.send("Network.enable");
    await network.send("Network.emulateNetworkConditions", link);
    // Each such event takes 16 s, which is longer than the client waits for a byte.
    const writeTime = () => write(1, "5", `${Date.now()}`.padEnd(128000));
    await writeTime();
    const content = `${readFileSync(join(import.meta.dirname, "mirror.js"))}
      self.seen = [];
      mirror("/1/events", (objects, isCurrent) => seen.push([Date.now(), Number(objects.get("5")?.text), isCurrent]));`;
    await slow.addScriptTag({ type: "module", content });
    const isCurrent = () => slow.waitForFunction(`seen.at(-1)?.[2] && seen.at(-1)[1] === ${expected[5].text.trim()}`);
    slow.setDefaultTimeout(90000);
    await isCurrent();
    const written = [];
    for (let count = 0; count < 3; count++, await sleep(5000)) {
      await writeTime();
      written.push({ time: Number(expected[5].text), committed: Date.now() });
    }
    await isCurrent();
    /** @type {[number, number, boolean][]} */
    const states = await slow.evaluate("seen");
    for (const [now, time] of states.filter((state) => state[2])) {
      assert(!written.some((it) => it.time > time && now - it.committed > 15000), JSON.stringify(states));
    }
  });
});
