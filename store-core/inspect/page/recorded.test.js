// Plays recorded connections to `mirror.js`. The Rust client has a test on the same file, so both show the same states.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { mirror } from "./mirror.js";

const FILE = new URL("../../client/tests/fixtures/streams-1.json", import.meta.url);

test("recorded streams give the states of the Rust client", async (context) => {
  context.mock.method(console, "warn", () => {});
  /** @type {{ connections: string[], states: object[] }} */
  const { connections, states } = JSON.parse(readFileSync(FILE, "utf8"));
  /** @type {object[]} */
  const shown = [];
  await new Promise((resolve) => {
    const fetch = async () => {
      if (connections.length === 0) resolve(stop());
      return new Response(connections.shift());
    };
    Object.assign(globalThis, { self: globalThis, fetch });
    const stop = mirror("/events", (objects) => {
      const state = Object.fromEntries(objects);
      if (!isDeepStrictEqual(state, shown.at(-1))) shown.push(state);
    });
  });
  assert.deepEqual(shown, states);
});
