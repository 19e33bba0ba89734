// Gives `mirror.js` the answers of a scripted server, in virtual time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { mirror } from "./mirror.js";

/** @type {(...events: string[]) => Response} */
const stream = (...events) => new Response(events.map((it) => `data: {"type":${it}}\n\n`).join(""));

/** @type {(changes: string) => Response} */
const result = (changes) =>
  stream('"reset"', `"portion","changes":[${changes}]`, '"complete"', '"heartbeat","elapsed_ms":0');

/**
 * Starts a mirror, and waits until its first connection has ended.
 * @param {import("node:test").TestContext} context
 * @param {Response} first
 */
async function start(context, first) {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const warn = context.mock.method(console, "warn", () => {});
  const answers = [first];
  const fetch = context.mock.fn(
    async (/** @type {string} */ _url, /** @type {{ headers: Headers }} */ _request) => answers.shift() ?? result(""),
  );
  Object.assign(globalThis, { self: globalThis, fetch });
  /** @type {{ objects: Map<string, unknown>, isCurrent: boolean, error?: string }[]} */
  const shown = [];
  const getHeaders = () => ({ authorization: `Bearer ${fetch.mock.callCount()}` });
  context.after(
    mirror(
      "/events",
      (objects, isCurrent, error) => shown.push({ objects, isCurrent, error: error?.message }),
      getHeaders,
    ),
  );
  while (!shown.at(-1)?.error) await setImmediate();
  /** Returns the number of requests after this much more time. */
  const requestsAfter = (/** @type {number} */ ms) => {
    context.mock.timers.tick(ms);
    return fetch.mock.callCount();
  };
  return { answers, shown, warn, fetch, requestsAfter };
}

const options = { timeout: 60000 };

test("large integers stay exact, and other values keep their types", options, async (context) => {
  const numbers = "9007199254740993,-9007199254740993,9007199254740991,1e+21,9007199254740994.0,0.12345678901234568";
  const { shown } = await start(context, result(`{"put":"a","object":[${numbers},"\\":9007199254740993"]}`));
  const floats = [1e21, 2 ** 53 + 2, 0.12345678901234568];
  const expected = [9007199254740993n, -9007199254740993n, 2 ** 53 - 1, ...floats, '":9007199254740993'];
  assert.deepEqual(shown[0].objects.get("a"), expected);
});

test("each request has the newest headers", options, async (context) => {
  const { fetch, requestsAfter } = await start(context, result(""));
  requestsAfter(1000);
  const sent = fetch.mock.calls.map((call) => call.arguments[1].headers.get("authorization"));
  assert.deepEqual(sent, ["Bearer 0", "Bearer 1"]);
});

test("two keys with one text end the mirror", options, async (context) => {
  const changes = '{"put":"80","object":1},{"put":"80","is_string":true,"object":2}';
  const { shown, requestsAfter } = await start(context, result(changes));
  assert(shown.every((it) => !it.isCurrent && it.objects.size === 0));
  assert.match(shown[0].error ?? "", /two keys have the text 80/);
  assert.equal(requestsAfter(3600000), 1);
});

test("a key may take the text of a deleted key", options, async (context) => {
  const changes = '{"put":"80","is_string":true,"object":1},{"delete":"80"},{"put":"80","object":2}';
  const { shown } = await start(context, result(`${changes},{"put":"80","object":3}`));
  assert.equal(shown[0].objects.get("80"), 3);
});

test("the error of a stream is shown and logged until the mirror is current", options, async (context) => {
  const { shown, warn, requestsAfter } = await start(context, stream('"error","message":"the query has a limit"'));
  assert.match(shown[0].error ?? "", /the query has a limit/);
  assert.match(`${warn.mock.calls.at(-1)?.arguments}`, /the query has a limit/);
  assert.equal(requestsAfter(1000), 2);
  while (!shown.some((it) => it.isCurrent && !it.error)) await setImmediate();
});

for (const id of ["7", ""]) {
  test(
    `some minutes after a failure, a mirror with the ID "${id}" moves ${id ? "once" : "never"}`,
    options,
    async (context) => {
      let now = 0;
      context.mock.method(performance, "now", () => now);
      const { answers, shown, fetch, requestsAfter } = await start(context, result(""));
      const [second, third] = [new TransformStream(), new TransformStream()];
      answers.push(
        ...[second, third].map(({ readable }) => new Response(readable.pipeThrough(new TextEncoderStream()))),
      );
      requestsAfter(1000);
      shown.length = 0;
      /** Sends a heartbeat, and returns the number of requests. @type {(to: TransformStream, elapsed: number) => Promise<number>} */
      async function beat({ writable }, elapsed) {
        now += 120000;
        const [writer, count] = [writable.getWriter(), shown.length];
        await writer.write(`id: ${id}\ndata: {"type":"heartbeat","elapsed_ms":${elapsed}}\n\n`);
        writer.releaseLock();
        do await setImmediate();
        while (shown.length === count);
        return requestsAfter(0);
      }
      now -= 1;
      assert.equal(await beat(second, 119999), 2);
      now += 1;
      assert.equal(await beat(second, 240000), id ? 3 : 2);
      if (!id) return;
      assert.equal(fetch.mock.calls[2].arguments[1].headers.get("last-event-id"), id);
      for (const elapsed of [120000, 240000]) assert.equal(await beat(third, elapsed), 3);
      assert(shown.every((it) => it.isCurrent));
    },
  );
}

for (const [after, pause] of Object.entries({ 60: 60000, "Fri, 01 Jan 2100 00:00:00 GMT": 300000, soon: 1000 })) {
  test(`a status is shown, and Retry-After: ${after} gives a pause of ${pause} ms`, options, async (context) => {
    const refusal = new Response("slow down", { status: 429, headers: { "retry-after": after } });
    const { shown, requestsAfter } = await start(context, refusal);
    assert.match(shown[0].error ?? "", /status 429: slow down/);
    assert.deepEqual([requestsAfter(pause - 1), requestsAfter(1)], [1, 2]);
  });
}
