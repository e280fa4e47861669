#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 120
// The features of docs/beyond.md, clicked through.
import { check, confirm, main, picture, publish, waitForMessages } from "./lib.mjs";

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

check("alter a queue and end the rollout", async ({ open, api }) => {
  const page = await openQueue({ open, api }, "altered", { "x-max-length": 9 });
  page.mayLog = /400/;
  await button(page, "Alter queue").click();
  await page.locator("form", { has: button(page, "Apply the change") }).getByRole("combobox").first().selectOption("quorum");
  await page.getByRole("textbox", { name: "x-max-length" }).fill("5");
  await button(page, "Apply the change").click();
  await page.getByText("a length limit drops the oldest messages").waitFor();
  await picture(page, "queue-alter");
  await page.getByLabel("Apply it even if it can lose messages").check();
  await button(page, "Apply the change").click();
  await button(page, "End the rollout").click();
  await button(page, "End the rollout").waitFor({ state: "detached" });
  const queue = await api("GET", "queues/%2F/altered");
  if (queue.type !== "quorum" || queue.arguments["x-max-length"] !== 5) throw new Error(JSON.stringify(queue.arguments));
  await waitForMessages(api, "altered", 1);
});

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

check("a delayed message is delivered now, and one in an exchange is deleted", async ({ open, api }) => {
  await api("PUT", "exchanges/%2F/postponed", { type: "x-delayed-message", arguments: { "x-delayed-type": "direct" } });
  await api("POST", "exchanges/%2F/postponed/publish", { routing_key: "k", properties: { headers: { "x-delay": 3600000 } }, payload: "", payload_encoding: "string" });
  await api("PUT", "queues/%2F/scheduled", { durable: true });
  await publish(api, "scheduled", "later", { headers: { "x-opt-delivery-delay": 3600000 } });
  const page = await open();
  await page.goto("/#/queues/%2F/scheduled");
  await page.getByText("Due", { exact: true }).waitFor();
  await picture(page, "queue-delayed");
  await confirm(page, button(page, "Deliver now"), "Deliver 1 message now");
  await page.getByText("Delivered 1 delayed message of scheduled").waitFor();
  await page.goto("/#/exchanges/%2F/postponed");
  await page.getByRole("heading", { name: "postponed" }).waitFor();
  await confirm(page, button(page, "Delete all"), "Delete all 1 message");
  await page.getByText("Deleted 1 message from postponed").waitFor();
});

check("dead letters are grouped by reason", async ({ open, api }) => {
  await api("PUT", "queues/%2F/reasons", { durable: true });
  await api("PUT", "queues/%2F/doomed", { durable: true, arguments: { "x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "reasons" } });
  await publish(api, "doomed", "plain");
  await publish(api, "doomed", "the explained one", { headers: { "x-reason": "no stock" } });
  await waitForMessages(api, "reasons", 2);
  const page = await open();
  await page.goto("/#/queues/%2F/reasons");
  await page.getByLabel("Dead letters by reason").selectOption({ label: "no stock (1)" });
  await page.getByText("the explained one").waitFor();
  await picture(page, "queue-reasons");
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
