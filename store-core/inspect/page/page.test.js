// Tests the page in headless Chromium, with the lock service, the tutorial and `stated`. `cargo xtask verify page` builds them.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { browser, TARGET } from "./programs.js";

/**
 * Returns the first link that a program prints.
 * @type {(output: NodeJS.ReadableStream) => Promise<string>}
 */
async function printedLink(output) {
  for await (const line of createInterface(output)) {
    const link = /http:[^\s;]+/.exec(line);
    if (link) return link[0];
  }
  throw new Error("the program has printed no link");
}

/** @type {(lock: string, action: object) => Promise<number>} */
async function call(lock, action) {
  const response = await fetch(`http://127.0.0.1:8102/requests/${crypto.randomUUID()}`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ lock, ...action }),
  });
  const text = await response.text();
  assert(response.ok, text);
  return JSON.parse(text).value;
}

test("the lock service: live rows, text, pages and keys", async (context) => {
  const cluster = spawn(`${TARGET}/debug/examples/three_members`, ["--stay"], { stdio: ["pipe", "pipe", "inherit"] });
  context.after(() => cluster.stdin.end());
  const link = await printedLink(cluster.stdout);
  const page = await browser.newPage({ viewport: { width: 1100, height: 560 } });
  /** @type {string[]} */
  const problems = [];
  page.on("pageerror", (error) => problems.push(error.message));
  page.on("console", (message) => problems.push(message.text()));
  page.on("request", (request) => request.url().startsWith(link) || problems.push(request.url()));
  const cell = (/** @type {string} */ name) => page.getByRole("cell", { name, exact: true });
  await Promise.all([page.waitForResponse(/changes/), page.goto(link)]);

  for (const [place, holder] of ["ant", "cricket", "wasp"].entries()) {
    const token = await call(`web-${place}`, { acquire: { holder, seconds: 600 } });
    await call(`web-${place}`, { register: { token, service: "web", address: `192.0.2.${place + 1}:80` } });
  }
  const token = await call("deploy", { acquire: { holder: "moth", seconds: 600 } });
  await cell("moth").waitFor();
  await call("deploy", { renew: { token } });
  await call("deploy", { release: { token } });
  await cell("moth").waitFor({ state: "detached" });
  await page.locator("#changes").getByText("deleted").waitFor();
  await page.locator("#tables").getByText("4").waitFor();
  assert.equal(await page.locator("#members li").count(), 3);
  await page.screenshot({ path: `${TARGET}/page/locks.png` });

  const markup = '<b id="x">a & b</b>/../#?=+%';
  await call(markup, { acquire: { holder: "<i>ü</i>", seconds: 600 } });
  await cell(markup).getByRole("link").click();
  await page.locator("#object").getByText("<i>ü</i>").waitFor();
  assert.equal(await page.locator("b, i").count(), 0);
  await page.setViewportSize({ width: 390, height: 900 });
  await page.screenshot({ path: `${TARGET}/page/narrow.png` });
  await page.getByRole("searchbox").fill("nothing");
  await page.keyboard.press("Enter");
  await page.getByText("No object has this key.").waitFor();

  await page.getByRole("link", { name: "lock", exact: true }).click();
  await Promise.all(
    Array.from({ length: 50 }, (_, place) => call(`x-${place}`, { acquire: { holder: "ant", seconds: 600 } })),
  );
  await page.getByRole("button", { name: "Next" }).click();
  await cell("backup").waitFor({ state: "detached" });
  await cell("x-9").waitFor();
  await page.reload();
  await cell("x-9").getByRole("link").click();
  await page
    .locator("#object")
    .getByText(/"updated": "20\d\d-/)
    .waitFor();
  await page.goBack();
  await page.getByText("page 2").waitFor();
  await page.getByRole("button", { name: "Previous" }).click();
  await cell("backup").waitFor();
  assert.deepEqual(problems, []);

  assert.equal(await page.locator("#problems").innerText(), "");
  const overview = await (await page.request.get(`${link.replace(/\/$/, "")}/api/overview`)).json();
  overview.problems = [
    { kind: "log_halted", severity: "not_ready", text: "the log is halted", advice: "run `resume`" },
  ];
  const oldest_failures = [{ key: "7", error: "<b>no</b> route" }];
  overview.reconcilers = [{ name: "mover", is_active: true, keys: 9, failing: 1, runs: 20, oldest_failures }];
  overview.cluster.certificate_expiry = Date.now() / 1000 + 5400;
  await page.route(/overview/, (route) => route.fulfill({ json: overview }));
  for (const text of ["run `resume`", "expires within 2 h", "halted; the data may be old", "key 7: <b>no</b> route"]) {
    await page.getByText(text).waitFor();
  }
  await page.screenshot({ path: `${TARGET}/page/problems.png` });
  await page.unroute(/overview/);

  // The stream falls silent, although the overview answers.
  const status = (/** @type {string} */ text) => page.locator("#status").getByText(text).waitFor();
  await page.route(/changes/, () => {});
  await page.reload();
  await status("no connection");
  await page.unroute(/changes/);
  await status("live");

  cluster.stdin.end();
  await page.locator("#status").getByText("no connection").waitFor();
});

test("the tutorial: filters, references, and a restart with a fixed token", async (context) => {
  const [program, address] = [`${TARGET}/debug/examples/jobs`, "127.0.0.1:8104"];
  const env = { DATA_DIR: mkdtempSync(join(tmpdir(), "page-")), PAGE_TOKEN: "sesame" };
  execFileSync(program, ["init"], { env });
  async function start() {
    const server = spawn(program, ["--listen", address], { env, stdio: "ignore" });
    while (!(await fetch(`http://${address}/readyz`).catch(() => {}))?.ok) {
      assert.equal(server.exitCode ?? server.signalCode, null, "the service has ended");
      await sleep(50);
    }
    return server;
  }
  let server = await start();
  const stop = async () => server.kill() && (await once(server, "exit"));
  context.after(async () => {
    await stop();
    rmSync(env.DATA_DIR, { recursive: true });
  });
  const page = await browser.newPage({ viewport: { width: 1100, height: 560 } });
  async function send(/** @type {object} */ data) {
    const response = await page.request.post(`http://${address}/requests/${crypto.randomUUID()}`, { data });
    assert(response.ok(), await response.text());
  }
  async function shows(/** @type {number[]} */ ids) {
    const shown = async () => (await page.locator("#rows td:first-child").allInnerTexts()).join();
    for (const end = Date.now() + 30000; Date.now() < end && (await shown()) !== ids.join();) await sleep(50);
    assert.equal(await shown(), ids.join());
  }
  for (const name of ["bee", "wasp"]) await send({ Join: { name } });
  for (let id = 1; id <= 104; id++) {
    await send({ Submit: { id, worker: id % 2 ? "bee" : "wasp" } });
    if (id > 3) await send({ Finish: { id } });
  }

  await page.goto(`http://${address}/inspect#token=sesame&table=job`);
  await page.getByLabel("Find by").selectOption("state");
  await page.getByRole("searchbox").fill("waiting");
  await page.keyboard.press("Enter");
  await page.locator("#message").getByText("expected `Waiting` or `Done`").waitFor();
  await page.getByLabel("Find by").waitFor();
  await page.getByRole("searchbox").fill("Waiting");
  await page.keyboard.press("Enter");
  await shows([1, 2, 3]);
  await send({ Finish: { id: 1 } });
  await shows([2, 3]);
  await page.screenshot({ path: `${TARGET}/page/filter.png` });

  await page.getByRole("link", { name: "wasp" }).click();
  await page.locator("#object").getByText("wasp").waitFor();
  await page.screenshot({ path: `${TARGET}/page/links.png` });
  await page.getByRole("link", { name: "job.worker" }).click();
  await page.getByRole("button", { name: "Next" }).click();
  await shows([102, 104]);
  await page.reload();
  await shows([102, 104]);
  await page.getByLabel("Find by").waitFor();
  assert.equal(await page.getByLabel("Find by").inputValue(), "worker");

  await stop();
  await page.locator("#status.bad").waitFor();
  server = await start();
  await send({ Submit: { id: 106, worker: "wasp" } });
  await shows([102, 104, 106]);
  await page.locator("#status").getByText("live").waitFor();
});

test("stated: the token, and tasks without their environment", async (context) => {
  const dir = mkdtempSync(join(tmpdir(), "page-"));
  const socket = `unix://${dir}/socket`;
  const ports = ["--listen-remote", "127.0.0.1:0", "--listen-inspect", "127.0.0.1:0"];
  const server = spawn(`${TARGET}/debug/stated`, ["--state-dir", `${dir}/state`, "--listen", socket, ...ports]);
  context.after(async () => {
    if (server.kill()) await once(server, "exit");
    rmSync(dir, { recursive: true });
  });
  const link = await printedLink(server.stdout);
  const [address, token] = link.split("#token=");
  const create = "service create --name web --replicas 3 --env PASSWORD=hidden nginx";
  execFileSync(`${TARGET}/debug/statectl`, ["--host", socket, ...create.split(" ")]);

  const stranger = await browser.newPage();
  for (const damaged of ["abc%", "abc…"]) {
    await stranger.goto("about:blank");
    await stranger.goto(`${address}#token=${damaged}`);
    await stranger.getByText("wrong token", { exact: true }).waitFor();
  }
  for (const [text, status] of [
    ["guess", "wrong token"],
    [`${token} `, "live"],
  ]) {
    await stranger.getByLabel("token").fill(text);
    await stranger.keyboard.press("Enter");
    await stranger.getByText(status, { exact: true }).waitFor();
  }

  const window = await browser.newContext({ colorScheme: "dark" });
  const page = await window.newPage();
  await page.goto(link);
  await page.getByRole("link", { name: "task" }).click();
  await page.getByRole("cell", { name: "PENDING" }).nth(2).waitFor();
  assert(!page.url().includes(token));
  await page.screenshot({ path: `${TARGET}/page/stated.png` });
  const opened = window.waitForEvent("page");
  await page
    .locator("#rows a")
    .first()
    .click({ modifiers: ["ControlOrMeta"] });
  const tab = await opened;
  await tab.bringToFront();
  await tab.locator("#object").getByText("nginx").waitFor();
  assert.doesNotMatch(await tab.locator("body").innerText(), /hidden/);
});
