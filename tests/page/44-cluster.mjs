#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 240
// The page on a real cluster of three nodes: maintenance, and then a node that is down, an alarm and 300 queues.
import assert from "node:assert/strict";
import { check, confirm, main, patience, picture, startCluster, until } from "./lib.mjs";

if (!process.env.TOKKI_LONG_WAITS) {
  console.log("waits for a cluster and its findings: make torture-cluster");
  process.exit(77);
}

const button = (page, name) => page.getByRole("button", { name, exact: true });
const section = (page, name) => page.getByRole("region", { name, exact: true });

async function maintain(page, a, b) {
  const node = `${a.url}/#/nodes/${encodeURIComponent(b.name)}`;
  await page.goto(node);
  await confirm(page, button(page, "Drain"), "Close 0 connections and move the leaders");
  await button(page, "Revive").waitFor();
  await page.goto(`${a.url}/#/queues/%2F/orders`);
  await button(section(page, "Replicas").getByRole("row").filter({ hasText: "maintenance mode" }), "Make leader").click();
  await button(page, "Make leader despite maintenance").waitFor();
  await page.goto(node);
  await button(page, "Revive").click();
  await button(page, "Drain").waitFor();
}

async function readOverview(page, a, b, c) {
  const wanted = [`Node ${c.name} is not responding`, `Memory alarm on ${b.name}: publishers are blocked`, "300 queues are unavailable", "orders has a replica down"];
  await until(async () => {
    const findings = await a.api("GET", "findings");
    return wanted.every((title) => findings.some(({ text }) => text.startsWith(title)));
  }, "the findings", 3 * patience);
  await page.goto(`${a.url}/#/`);
  await page.getByText(`No answer from ${c.name}.`).waitFor();
  await page.getByText(wanted[0]).waitFor();
  if (await page.locator(".attn .rest").count()) await page.locator(".attn .rest").click();
  await page.getByText(wanted[3]).waitFor();
  assert.deepEqual((await page.locator(".attn strong").allInnerTexts()).filter((title) => wanted.includes(title)), wanted);
  await picture(page, "attention");
}

async function readUnknownCounts(page, a) {
  await page.getByRole("link", { name: "Open queues" }).click();
  await section(page, "Unhealthy queues").getByRole("link", { name: "tenant.0", exact: true }).click();
  await button(page, "Delete").click();
  await button(page, "Delete with an unknown number of messages").waitFor();
  await page.goto(`${a.url}/#/policies`);
  await button(page, "Add policy").click();
  await page.getByLabel("Pattern").first().fill("^tenant");
  await page.getByPlaceholder("1,000,000").first().fill("10");
  await button(page, "Save and drop an unknown number of messages").waitFor();
  await page.goto(`${a.url}/#/queues`);
  await button(page, "Skip the list").press("Enter");
  assert.ok(await page.evaluate(() => !document.activeElement.matches("body, table *, .skip-list")));
}

check("maintenance, a node that is down, and an alarm", async ({ open, atEnd }) => {
  const [a, b, c] = await startCluster(atEnd);
  await a.api("PUT", "queues/%2F/orders", { durable: true, arguments: { "x-queue-type": "quorum" } });
  await c.api("POST", "definitions/%2F", { queues: [...Array(300).keys()].map((i) => ({ name: `tenant.${i}`, durable: true, auto_delete: false, arguments: {} })) });
  const page = await open();
  await maintain(page, a, b);
  b.ctl("set_vm_memory_high_watermark", "absolute", "1000000");
  await c.stop();
  await readOverview(page, a, b, c);
  await readUnknownCounts(page, a);
  const korean = await open({ locale: "ko-KR", theme: "dark", size: [390, 844] });
  await korean.goto(a.url);
  await korean.getByText("큐 300개를 사용할 수 없습니다").waitFor();
  await picture(korean, "attention-ko");
  await Promise.all([page.close(), korean.close()]); // before their broker goes
});

await main();
