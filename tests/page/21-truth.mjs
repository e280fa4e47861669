#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 240
// What the page shows is true, and stays so after an action.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { check, confirm, main, patience, picture, publish, until, waitForMessages } from "./lib.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const section = (page, name) => page.getByRole("region", { name, exact: true });
const words = async (locator) => (await locator.innerText()).replace(/\s+/g, " ").trim();

// Changes the broker's answers for a path of the API.
const amend = (page, where, change) => page.route(`**/api/${where}`, async (route) => {
  const answer = await route.fetch();
  await route.fulfill({ json: change(await answer.json()) });
});

check("a queue's settings, each with its source", async ({ open, api }) => {
  await api("PUT", "policies/%2F/limits", { pattern: "^set$", definition: { "max-length": 500, "message-ttl": 60000 } });
  await api("PUT", "operator-policies/%2F/caps", { pattern: "^set$", definition: { "max-length-bytes": 2000000 } });
  await api("PUT", "queues/%2F/set", { durable: true, arguments: { "x-max-length": 777, "x-max-priority": 5 } });
  await publish(api, "set", "12345");
  const page = await open();
  await page.goto("/#/queues/%2F/set");
  const row = (name) => words(section(page, "Arguments and policies").getByRole("row").filter({ has: page.getByRole("cell", { name, exact: true }) }).first());
  assert.equal(await row("max-length"), "max-length 500 777 Policy limits Argument x-max-length (overridden)");
  assert.equal(await row("max-length-bytes"), "max-length-bytes 2 MB Operator policy caps");
  assert.equal(await row("x-max-priority"), "x-max-priority 5 Argument x-max-priority");
  assert.match(await words(section(page, "Details")), /Node \S+@\S+ Memory [\d.]+ k?B .*Total 1 5 B/);
  await picture(page, "queue-settings");
});

check("payloads and headers keep their numbers", async ({ open, api, url }) => {
  await api("PUT", "queues/%2F/exact", { durable: true });
  const payload = String.raw`{"id":1234567890123456789,"price":1.10,"2":[1e3,"a\"],"],"1":{},"id":"\u00e9"}`;
  const body = `{"routing_key":"exact","payload":${JSON.stringify(payload)},"payload_encoding":"string","properties":{"headers":{"big":9007199254740993}}}`;
  await fetch(`${url}/api/exchanges/%2F/amq.default/publish`, { method: "POST", body, headers: { Authorization: `Basic ${btoa("guest:guest")}` } });
  const page = await open();
  await page.goto("/#/queues/%2F/exact");
  const shown = await page.locator("pre").innerText();
  assert.equal(shown.replace(/\s/g, ""), payload);
  assert.equal(shown.split("\n").length, 7);
  await page.getByText("big: 9007199254740993").waitFor();
});

check("after a purge and its undo all is fresh, also while paused", async ({ open, api }) => {
  await api("PUT", "queues/%2F/fresh", { durable: true });
  await publish(api, "fresh", "the only one");
  const page = await open();
  await page.goto("/#/queues/%2F/fresh");
  await page.getByText("the only one").waitFor();
  await button(page, "Live").click(); // From now on nothing is read only because time has passed.
  await confirm(page, button(page, "Purge"), "Purge 1 message");
  await page.getByText("fresh is empty.").waitFor();
  await button(page, "Bring back").click();
  await page.getByText("Restored 1 message to fresh").waitFor();
  await page.getByText("the only one").waitFor();
  await button(page, "Bring back").waitFor({ state: "detached" });
  assert.equal(await button(page, "Stop").count(), 0);
  await waitForMessages(api, "fresh", 1);
});

// Its last message always goes to the last queue, so the broker has never seen one go to the others.
const IN_TURN = `import sys, time, pika
channel = pika.BlockingConnection(pika.URLParameters(sys.argv[1])).channel()
while True:
    for key in "z1", "z2", "z3":
        channel.basic_publish("amq.topic", key, b"")
    time.sleep(0.2)`;

check("busy queues are in the picture, and their publisher is found", async ({ open, api, amqp }) => {
  const names = [...Array(210).keys()].map((i) => `idle${i}`).concat("z1", "z2", "z3");
  await api("POST", "definitions/%2F", {
    queues: names.map((name) => ({ name, durable: true, auto_delete: false, arguments: {} })),
    bindings: names.map((name) => ({ source: "amq.topic", destination: name, destination_type: "queue", routing_key: name, arguments: {} })),
  });
  const client = spawn("/usr/bin/python3", ["-c", IN_TURN, amqp], { stdio: "inherit" });
  try {
    await until(async () => (await api("GET", "queues/%2F/z1")).message_stats?.publish_details.rate, "a rate");
    const page = await open();
    await page.goto("/#/exchanges/%2F/amq.topic");
    for (const name of ["z1", "z2", "z3"]) await page.locator(`.route a[href$="/${name}"]`).waitFor();
    await picture(page, "exchange-busy");
    await page.goto("/#/queues/%2F/z1");
    await section(page, "Publishers").getByRole("link", { name: "amq.topic" }).waitFor();
  } finally {
    client.kill();
  }
});

check("what could not be checked needs attention, and a queue is named with its virtual host", async ({ open, api, atEnd }) => {
  await api("PUT", "vhosts/second", {});
  atEnd(() => api("DELETE", "vhosts/second"));
  await api("PUT", "queues/second/any", { durable: true, arguments: { "x-max-length": 0 } });
  const page = await open();
  page.mayLog = /500/;
  await page.route(/api\/findings/, (route) => route.fulfill({ status: 500 }));
  await page.goto("/");
  await page.getByText("Could not check for problems").waitFor();
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await until(async () => {
    await api("POST", "exchanges/second/amq.default/publish", { routing_key: "any", payload: "", payload_encoding: "string", properties: {} });
    return page.getByText("any (vhost second) drops messages at the length limit").count();
  }, "the finding", 3 * patience);
  await page.goto("/#/queues?name=any");
  await page.getByRole("row").getByText("dropping", { exact: true }).waitFor();
});

check("the busiest of many publishers is shown, and an empty list follows its queue", async ({ open, api }) => {
  await api("PUT", "queues/%2F/popular", { durable: true });
  const page = await open();
  await amend(page, "queues/*/popular/publishers", () => [...Array(25).keys()].map((i) => ({
    exchange: "", stats: { publish_details: { rate: 1 + i } }, channel_details: { name: `c${10 + i}`, connection_name: "c", number: i + 1, user: "guest" },
  })));
  await page.goto("/#/queues/%2F/popular");
  await page.getByText("popular is empty.").waitFor();
  await page.getByRole("link", { name: "Channel 25" }).waitFor();
  await publish(api, "popular", "the first one");
  await page.getByText("the first one").waitFor();
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

// It publishes to three queues at once, and consumes from two of them.
const FAN_OUT = `import sys, pika
connection = pika.BlockingConnection(pika.URLParameters(sys.argv[1]))
channel = connection.channel()
for queue in "paused", "limited":
    channel.basic_consume(queue, lambda *_: None, auto_ack=True)
while True:
    channel.basic_publish("amq.fanout", "", b"")
    connection.sleep(0.05)`;

check("growth under a fan-out, and causes that are not the consumers' fault", async ({ open, ownBroker }) => {
  const { api, url, amqp } = await ownBroker();
  for (const [name, more] of Object.entries({ paused: {}, limited: { "x-rate-limit": 1, "x-rate-period": 60000 }, unread: {} })) {
    await api("PUT", `queues/%2F/${name}`, { durable: true, arguments: more });
    await api("POST", `bindings/%2F/e/amq.fanout/q/${name}`, {});
  }
  await api("PUT", "queues/%2F/paused/pause/delivery", {});
  const client = spawn("/usr/bin/python3", ["-c", FAN_OUT, amqp], { stdio: "inherit" });
  const page = await open();
  try {
    // The overview is held still at an answer in which each publish has added about three messages.
    const overview = await until(async () => {
      const one = await api("GET", "overview");
      const published = one.message_stats.publish_details?.rate;
      return published >= 1 && one.queue_totals.messages_details.rate > 2 * published && one;
    }, "the growth", 3 * patience);
    await amend(page, "overview?*", () => overview);
    await page.goto(url);
    const [, shown] = (await words(section(page, "Queued messages").locator(".fig"))).match(/growing by ([\d.]+)\/s$/);
    assert.ok(Math.abs(shown - overview.queue_totals.messages_details.rate) <= 0.5, shown);
    assert.doesNotMatch(await words(section(page, "Message rates")), /stay|grow/);
    const causes = async () => (await api("GET", "queues?sort=name")).map((queue) => queue.growth_cause).join();
    await until(async () => /^.+,.+,.+$/.test(await causes()), "the causes", 3 * patience); // they take three samples
    await page.reload();
    await page.locator(".longest tr").filter({ hasText: /^paused/ }).getByText("Delivery from this queue is paused.").waitFor();
    await page.locator(".longest tr").filter({ hasText: /^limited/ }).getByText("faster than its rate limit").waitFor();
  } finally {
    client.kill();
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await page.close(); // before its broker goes
  }
});

check("nothing is drawn before a connection, a channel or an unused queue was there", async ({ api, startClients }) => {
  const samples = "lengths_age=600&lengths_incr=5&msg_rates_age=600&msg_rates_incr=5&data_rates_age=600&data_rates_incr=5";
  const before = Date.now() - 2000;
  for (const type of ["classic", "stream"]) {
    await api("PUT", `queues/%2F/unused-${type}`, { durable: true, arguments: { "x-queue-type": type } });
    assert.ok((await api("GET", `queues/%2F/unused-${type}?${samples}`)).messages_details.complete_since >= before, type);
  }
  startClients("--queue", "recent", "--rate", "5");
  const channel = await until(async () => (await api("GET", `channels?${samples}`)).find((one) => one.message_stats?.publish), "a publisher");
  assert.ok(channel.message_stats.publish_details.complete_since > 0);
  const connection = await api("GET", `connections/${encodeURIComponent(channel.connection_details.name)}?${samples}`);
  assert.equal(connection.recv_oct_details.complete_since, Math.floor(connection.connected_at / 1000) * 1000);
});

check("a past that is not known is not drawn as 0", async ({ open, api }) => {
  await api("PUT", "queues/%2F/young", { durable: true });
  await publish(api, "young");
  const page = await open();
  await page.goto("/#/queues/%2F/young?span=1h");
  await page.getByRole("img", { name: /^Queued messages\..*\(no data before .*\d\d:\d\d\)$/ }).waitFor();
});

check("a shovel that runs is neither off nor idle", async ({ open, api }) => {
  await api("PUT", "parameters/shovel/%2F/runs", { value: { "src-uri": "amqp://", "src-queue": "from", "dest-uri": "amqp://", "dest-queue": "to" } });
  await until(async () => (await api("GET", "connections")).some(({ protocol }) => protocol.startsWith("Direct")), "the shovel's connection");
  const page = await open();
  await page.goto("/#/connections");
  assert.equal(await page.getByRole("row").filter({ hasText: "Direct 0-9-1" }).first().locator(".held").innerText(), "running");
  await page.goto("/#/plugins");
  await section(page, "Always available").getByText("rabbitmq_shovel", { exact: true }).waitFor();
  assert.doesNotMatch(await words(section(page, "Off")), /shovel|federation/);
});

check("a quorum queue's messages by priority, and those that came back", async ({ open, api }) => {
  await api("PUT", "queues/%2F/counted", { durable: true, arguments: { "x-queue-type": "quorum" } });
  for (let i = 0; i < 3; i++) await publish(api, "counted");
  await api("POST", "queues/%2F/counted/get", { count: 1, ackmode: "reject_requeue_true", encoding: "auto" });
  await until(async () => (await api("GET", "queues/%2F/counted")).messages_ready === 3, "the message that comes back");
  const page = await open();
  await page.goto("/#/queues/%2F/counted");
  assert.match(await words(section(page, "Details")), /Ready 3 15 B Normal priority 2 Requeued 1 /);
  await button(page, "Show zeros").click();
  await section(page, "Details").getByText("High priority").waitFor();
  assert.deepEqual((await page.locator("main h2").allInnerTexts()).slice(2, 5), ["Consumers", "Publishers", "Messages"]);
});

check("a fault in one part leaves the rest working", async ({ open, api }) => {
  await api("PUT", "queues/%2F/faulty", { durable: true });
  const page = await open();
  page.mayLog = /TypeError/;
  await amend(page, "queues/*/faulty/settings", () => [null]);
  await page.goto("/#/queues/%2F/faulty");
  await page.getByText("This part of the page failed").waitFor();
  await section(page, "Details").waitFor();
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await page.getByRole("link", { name: "Admin" }).click();
  await button(page, "Add user").waitFor();
});

check("a purge counts delayed messages and keeps the focus, and a stream is browsed", async ({ open, api }) => {
  await api("PUT", "queues/%2F/reminders", { durable: true });
  await publish(api, "reminders", "later", { headers: { "x-opt-delivery-time": Date.now() + 3600000 } });
  await api("PUT", "queues/%2F/log", { durable: true, arguments: { "x-queue-type": "stream" } });
  await publish(api, "log", "the first record");
  const page = await open();
  await page.goto("/#/queues/%2F/reminders");
  await page.getByText("1 delayed message is waiting.").waitFor();
  await publish(api, "reminders", "after the page has read the count");
  await button(page, "Purge").evaluate((purge) => {
    new MutationObserver(() => { window.firstLoss ??= purge.innerText; }).observe(purge, { attributeFilter: ["class"] });
  });
  await confirm(page, button(page, "Purge"), "Purge 2 messages");
  assert.equal(await page.evaluate(() => window.firstLoss), "Purge 2 messages");
  await page.waitForSelector(".acts:focus");
  await page.goto("/#/queues/%2F/log");
  await page.getByText("the first record").waitFor();
  await picture(page, "stream-messages");
});

check("queues that a user may not see are not called empty", async ({ open, api }) => {
  await api("PUT", "queues/%2F/unseen", { durable: true });
  await api("PUT", "users/oncall", { password: "oncall", tags: "monitoring" });
  const page = await open({ user: ["oncall", "oncall"] });
  await page.goto("/");
  await section(page, "Longest queues").getByText("you have no permissions").waitFor();
});

check("a purge during a disk alarm says that it is final", async ({ open, api }) => {
  await api("PUT", "queues/%2F/final", { durable: true });
  await publish(api, "final");
  const page = await open();
  await amend(page, "queues/%2F/final?*", (queue) => ({ ...queue, undo_suspended: true }));
  await page.goto("/#/queues/%2F/final");
  await button(page, "Purge").click();
  await button(page, "Purge 1 message. This cannot be undone.").waitFor();
});

check("a queue that is polled is not said to lack a consumer", async ({ open, api }) => {
  await api("PUT", "queues/%2F/polled", { durable: true });
  await publish(api, "polled");
  const page = await open();
  const mark = (queue) => ({ ...queue, polled: true, growth_cause: undefined }); // A sample may have seen the message arrive.
  await amend(page, "queues?*", (list) => ({ ...list, items: list.items.map(mark) }));
  await page.goto("/#/queues");
  assert.doesNotMatch(await words(page.getByRole("row").filter({ hasText: "polled" })), /no consumer/);
});

check("a node that hangs is not called live", async ({ open }) => {
  const page = await open();
  await page.goto("/#/exchanges");
  await page.getByRole("link", { name: "amq.fanout" }).waitFor();
  let thaw;
  const frozen = new Promise((resolve) => { thaw = resolve; });
  await page.route("**/api/**", (route) => frozen.then(() => route.continue()));
  await page.getByRole("link", { name: "amq.fanout" }).click();
  await page.getByText(/^No response since/).waitFor();
  await button(page, "No response").waitFor();
  thaw();
  await button(page, "Live").waitFor();
});

check("deleting an exchange names what depends on it", async ({ open, api }) => {
  await api("PUT", "exchanges/%2F/morgue", { type: "fanout" });
  await api("PUT", "exchanges/%2F/front", { arguments: { "alternate-exchange": "morgue" } });
  await api("PUT", "policies/%2F/mortal", { pattern: "^mortal", definition: { "dead-letter-exchange": "morgue" } });
  await api("PUT", "queues/%2F/mortal", { durable: true });
  await api("PUT", "queues/%2F/mortal-elsewhere", { durable: true, arguments: { "x-dead-letter-exchange": "front" } });
  await api("PUT", "queues/%2F/by-argument", { durable: true, arguments: { "x-dead-letter-exchange": "morgue" } });
  const page = await open({ size: [390, 844] });
  await page.goto("/#/exchanges/%2F/morgue");
  await button(page, "Delete").click();
  await button(page, "Delete morgue. 2 queues send their dead letters here. 1 exchange sends its unroutable messages here").waitFor();
  await picture(page, "exchange-dependents");
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth), "the button fits a phone");
});

await main();
