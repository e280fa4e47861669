#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// The audit log: records are found by their words, names stay text, and a node without records is named.
import assert from "node:assert/strict";
import { check, main, picture, until } from "./lib.mjs";

check("records are searched", async ({ open, api, url }) => {
  await api("PUT", "users/ann", { password: "p", tags: "monitoring" });
  await api("PUT", "permissions/%2F/ann", { configure: "^orders", write: ".*", read: ".*" });
  await api("PUT", `queues/%2F/${encodeURIComponent("<b>orders</b>")}`, { durable: true });
  await fetch(`${url}/api/overview`, { headers: { Authorization: "Basic " + btoa("stranger:wrong") } });
  const page = await open();
  await page.goto("/#/audit");
  await page.getByRole("row", { name: /stranger.*login.*Refused/ }).waitFor();
  await picture(page, "audit");
  await page.getByRole("searchbox").fill("guest queue.declare");
  await until(async () => await page.locator("tbody tr").count() === 1, "one record");
  assert.match(await page.locator("tbody tr").innerText(), /<b>orders<\/b>/);
  await page.getByRole("searchbox").fill("nothing-like-this");
  await page.getByText("No recent record matches.").waitFor();
});

check("a hash is read only for the undo of a deletion", async ({ open, api }) => {
  await api("PUT", "users/bea", { password: "p", tags: "" });
  const reads = async () => (await api("GET", "audit?search=user.read")).records.length;
  const page = await open();
  page.mayLog = /404/; // a refresh may meet the deleted user
  await page.goto("/#/users");
  await page.getByRole("link", { name: "bea", exact: true }).click();
  await page.getByRole("button", { name: "Change password" }).waitFor();
  assert.equal(await reads(), 0);
  const { password_hash: hash } = await api("GET", "users/bea");
  await page.getByRole("button", { name: "Delete", exact: true }).click();
  await page.getByRole("button", { name: "Undo" }).click();
  await page.getByText("Restored bea").waitFor();
  assert.equal((await api("GET", "users/bea")).password_hash, hash);
});

check("missing nodes are named, in Korean too", async ({ open, api }) => {
  const page = await open({ locale: "ko-KR", size: [390, 844], theme: "dark" });
  const json = { ...await api("GET", "audit"), missing_nodes: [{ node: "rabbit@b", reason: "down" }, { node: "rabbit@c", reason: "too_old" }] };
  await page.route(/api\/audit/, (route) => route.fulfill({ json }));
  await page.goto("/#/audit");
  await page.getByText(/rabbit@b 노드가 응답하지 않아/).waitFor();
  await page.getByText(/rabbit@c 노드는 감사 로그가 없는/).waitFor();
  await picture(page, "audit-phone-ko");
});

await main();
