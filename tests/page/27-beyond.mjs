#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 120
// The features of docs/beyond.md, clicked through.
import { check, main, picture, publish, waitForMessages } from "./lib.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const take = (api, queue) => api("POST", `queues/%2F/${queue}/get`, { count: 9, ackmode: "ack_requeue_false", encoding: "auto" });

// The page of a new queue with one message.
async function openQueue({ open, api }, name, args = {}) {
  await api("PUT", `queues/%2F/${name}`, { durable: true, arguments: args });
  await publish(api, name);
  const page = await open();
  await page.goto(`/#/queues/%2F/${name}`);
  return page;
}

check("pause and resume", async ({ open, api }) => {
  const page = await openQueue({ open, api }, "paused");
  await button(page, "Pause delivery").click();
  await page.getByText("delivery paused").waitFor();
  await picture(page, "queue-paused");
  if ((await take(api, "paused")).length) throw new Error("a paused queue delivers");
  await button(page, "Resume delivery").click();
  await button(page, "Pause delivery").waitFor();
  await take(api, "paused");
  await waitForMessages(api, "paused", 0);
});

check("a deleted queue is brought back", async ({ open, api }) => {
  await api("PUT", "queues/%2F/oops", { durable: true });
  await publish(api, "oops");
  await api("DELETE", "queues/%2F/oops");
  const page = await open();
  await page.goto("/#/queues");
  await button(page, "Bring back").waitFor();
  await picture(page, "queues-deleted");
  await button(page, "Bring back").click();
  await page.getByRole("link", { name: "oops" }).waitFor();
  await waitForMessages(api, "oops", 1);
});

check("rewind", async ({ open, api }) => {
  const page = await openQueue({ open, api }, "replayed", { "x-history": "1h" });
  await take(api, "replayed");
  await button(page, "Rewind").click();
  await page.getByLabel("Acknowledged since").fill("2020-01-01T10:30");
  await picture(page, "queue-rewind");
  await button(page, "Redeliver").click();
  await waitForMessages(api, "replayed", 1);
});

check("a quota", async ({ open, api }) => {
  const page = await openQueue({ open, api }, "limited");
  await button(page, "Limit publishers").click();
  await page.getByLabel("Publishes per second").fill("1,000");
  await button(page, "Set limit").click();
  await button(page, "Set limit").waitFor({ state: "detached" });
  if ((await api("GET", "queues/%2F/limited")).max_publish_rate !== 1000) throw new Error("no quota");
});

check("lease", async ({ open, api }) => {
  const page = await openQueue({ open, api }, "leased");
  await button(page, "Extend ack timeout").click();
  await button(page, "Extend the timeout").click();
  await page.getByLabel("Minutes from now").waitFor({ state: "detached" });
});

check("fork", async ({ open, api }) => {
  const page = await openQueue({ open, api }, "forked");
  await button(page, "Fork").click();
  await button(page, "Fork queue").click();
  await page.getByText("Forked forked into forked.fork with 1 message").waitFor();
  await waitForMessages(api, "forked.fork", 1);
});

check("biography", async ({ open, api }) => {
  const page = await openQueue({ open, api }, "told");
  await page.goto("/#/biographies");
  await button(page, "Start a trace").click();
  await page.getByLabel("Name", { exact: true }).fill("told");
  await page.keyboard.press("Enter");
  await page.getByRole("cell", { name: "told", exact: true }).waitFor();
  await api("POST", "exchanges/%2F/amq.default/publish", { routing_key: "told", properties: { message_id: "m1" }, payload: "", payload_encoding: "string" });
  await page.getByLabel("Message ID, correlation ID").fill("m1");
  await button(page, "Look up").click();
  await page.getByRole("cell", { name: "enqueued" }).waitFor();
  await picture(page, "biography");
});

await main();
