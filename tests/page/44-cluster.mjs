#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 360
// The page on a real cluster of three nodes: maintenance, and then a node that is down, an alarm and 300 queues.
import assert from "node:assert/strict";
import { check, confirm, main, patience, picture, publish, startCluster, until } from "./lib.mjs";

if (!process.env.TOKKI_LONG_WAITS) {
  console.log("waits for a cluster and its findings: make torture-cluster");
  process.exit(77);
}

const button = (page, name) => page.getByRole("button", { name, exact: true });
const section = (page, name) => page.getByRole("region", { name, exact: true });
const words = async (locator) => (await locator.innerText()).replace(/\s+/g, " ").trim();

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
  await page.getByText(wanted[3]).waitFor();
  assert.deepEqual((await page.locator(".attn strong").allInnerTexts()).filter((title) => wanted.includes(title)), wanted);
  assert.equal(await page.getByText("Missing etcd voters").count(), 0);
  await page.getByRole("img", { name: /^Queued messages\..*\(incomplete before .*\d\d:\d\d\)$/ }).waitFor();
  await picture(page, "attention");
}

async function readUnknownCounts(page, a) {
  await page.getByRole("link", { name: "Open queues" }).click();
  await section(page, "Unhealthy queues").getByRole("link", { name: "tenant.0", exact: true }).click();
  await button(page, "Delete").click();
  await button(page, "Delete with an unknown number of messages").waitFor();
  await page.goto(`${a.url}/#/policies`);
  await page.getByRole("link", { name: "Add policy" }).click();
  await page.getByLabel("Pattern").first().fill("^tenant");
  await page.getByPlaceholder("1,000,000").first().fill("10");
  await button(page, "Save and drop an unknown number of messages").waitFor();
  await page.goto(`${a.url}/#/queues`);
  await button(page, "Skip the list").press("Enter");
  assert.ok(await page.evaluate(() => !document.activeElement.matches("body, table *, .skip-list")));
}

async function readAffectedQueues(page, a, c) {
  await page.goto(`${a.url}/#/nodes/${encodeURIComponent(c.name)}`);
  assert.match(await words(section(page, "Affected queues").locator("tbody")), /^tenant\.\d+ \/ unavailable /);
  await page.goto(`${a.url}/#/queues/%2F/tenant.0`);
  await section(page, "Controls").waitFor();
  assert.equal(await section(page, "Controls").locator("button:enabled").count(), 0);
  assert.ok(await button(page, "Publish message").isDisabled());
  await page.goto(`${a.url}/#/exchanges/%2F/amq.fanout`);
  await page.locator('.route a[href$="/tenant.0"]').getByText("unavailable").waitFor();
}

async function readMissingReplica(page, a, c) {
  await a.api("PUT", "queues/%2F/short", { durable: true, arguments: { "x-queue-type": "quorum" } });
  await a.api("DELETE", "queues/quorum/%2F/short/replicas/delete", { node: c.name });
  await page.goto(`${a.url}/#/queues?view=unhealthy`);
  await section(page, "Unhealthy queues").getByRole("row").filter({ hasText: "too few replicas" }).getByRole("link", { name: "short" }).click();
  await page.getByText("A replica is missing.").waitFor();
  await page.goto(`${a.url}/#/`); // The view of a deleted queue would log its failed requests.
  await section(page, "Totals").waitFor();
  await a.api("DELETE", "queues/%2F/short");
}

// Neither the node that is down nor the queue's missing replica may hide it.
async function readStuckQueue(page, a) {
  await until(async () => (await a.api("GET", "findings")).some(({ kind }) => kind === "queue_stuck"), "the stuck queue", 3 * patience);
  await page.goto(`${a.url}/#/`);
  await page.getByText("orders is stuck").waitFor();
  await section(page, "Longest queues").getByText("Stuck").waitFor();
}

check("maintenance, a node that is down, and an alarm", async ({ open, atEnd }) => {
  const [a, b, c] = await startCluster(atEnd);
  await a.api("PUT", "queues/%2F/orders", { durable: true, arguments: { "x-queue-type": "quorum" } });
  await c.api("POST", "definitions/%2F", { queues: [...Array(300).keys()].map((i) => ({ name: `tenant.${i}`, durable: true, auto_delete: false, arguments: {} })) });
  await c.api("POST", "bindings/%2F/e/amq.fanout/q/tenant.0", {});
  await publish(a.api, "orders");
  await a.api("PUT", "queues/%2F/orders/pause/delivery", {});
  const page = await open();
  await maintain(page, a, b);
  await readMissingReplica(page, a, c);
  await until(async () => (await a.api("GET", "overview?lengths_age=60&lengths_incr=5")).queue_totals.messages_details.samples[1].sample, "a past", 3 * patience);
  b.ctl("set_vm_memory_high_watermark", "absolute", "1000000");
  await c.stop();
  await readOverview(page, a, b, c);
  await readUnknownCounts(page, a);
  await readAffectedQueues(page, a, c);
  const korean = await open({ locale: "ko-KR", theme: "dark", size: [390, 844] });
  await korean.goto(a.url);
  await korean.getByText("큐 300개를 사용할 수 없습니다").waitFor();
  await picture(korean, "attention-ko");
  await korean.close();
  await readStuckQueue(page, a);
  await page.close(); // before its broker goes
});

await main();
