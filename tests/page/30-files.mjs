#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// What the first view weighs, what it may load, and that every text has its Korean form.
import { readFileSync, readdirSync } from "node:fs";
import { check, main, root } from "./lib.mjs";

const FIRST_VIEW_BYTES = 150000;

check("first view is light and asks no other host", async ({ open, url }) => {
  const page = await open({ user: null });
  const sizes = [];
  page.on("response", async (answer) => {
    if (!answer.url().startsWith(url)) page.complaints.push(`asks ${answer.url()}`);
    sizes.push(answer.request().sizes().then(({ responseBodySize }) => responseBodySize));
  });
  await page.goto("/");
  await page.waitForSelector("form");
  const sum = (await Promise.all(sizes)).reduce((all, one) => all + one, 0);
  if (sum > FIRST_VIEW_BYTES || sum < 1000) throw new Error(`${sum} bytes`);
});

check("scripts and styles of others are forbidden", async ({ url }) => {
  const policy = (await fetch(url)).headers.get("content-security-policy");
  if (!/default-src 'none'/.test(policy) || /unsafe/.test(policy)) throw new Error(policy);
});

check("every text is there in Korean", async () => {
  const source = readFileSync(`${root}/ui/lib/ko.js`, "utf8");
  const { default: korean } = await import("data:text/javascript," + encodeURIComponent(source));
  const files = readdirSync(`${root}/ui`, { recursive: true }).filter((name) => /\.jsx?$/.test(name) && !name.endsWith("ko.js"));
  const used = new Set();
  for (const file of files) {
    const text = readFileSync(`${root}/ui/${file}`, "utf8").replace(/^ *\/\/.*$/gm, ""); // comments have examples
    for (const [, quoted] of text.matchAll(/\bt\(\s*("(?:[^"\\]|\\.)*")/g)) used.add(JSON.parse(quoted));
    for (const [, quoted] of text.matchAll(/\b(?:title|group|hint): ("(?:[^"\\]|\\.)*")/g)) used.add(JSON.parse(quoted));
  }
  const rules = readFileSync(`${root}/src/admin/findings/finding_rules.c`, "utf8");
  for (const [, text] of rules.matchAll(/\.(?:title|title_of_many|detail|advice) = "(.*)"/g)) used.add(text);
  const missing = [...used].filter((text) => !korean[text]);
  if (used.size < 50 || missing.length) throw new Error(`without Korean: ${missing.map((text) => JSON.stringify(text)).join(", ")}`);
  // A piece that is glued to a number or to another text cannot be put into Korean word order.
  const pieces = [...used].filter((text) => /^[ ,.]| $/.test(text));
  if (pieces.length) throw new Error(`not whole phrases: ${JSON.stringify(pieces)}`);
  const places = (text) => (text.match(/\{\w+\}/g) || []).sort().join();
  for (const text of used) {
    const known = new Set(places(text).split(","));
    const strange = places(korean[text]).split(",").filter((place) => place && !known.has(place));
    if (strange.length) throw new Error(`${text}: the Korean text has ${strange}`);
  }
});

await main();
