// The programs that the tests share.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { after } from "node:test";
import { chromium } from "playwright-core";

export const TARGET = resolve(import.meta.dirname, "../../..", process.env.CARGO_TARGET_DIR ?? "target");

/** @type {(name: string) => string} */
export function findProgram(name) {
  const dirs = [...(process.env.PATH?.split(delimiter) ?? []), "/usr/sbin"];
  const path = process.env[name.toUpperCase()] ?? dirs.map((dir) => join(dir, name)).find(existsSync);
  assert(path, `install ${name}, or set ${name.toUpperCase()} to its path`);
  return path;
}

export const browser = await chromium.launch({ executablePath: findProgram("chromium"), args: ["--disable-quic"] });
after(() => browser.close());
