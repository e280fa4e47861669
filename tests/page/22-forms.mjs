#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 240
// A form does what it says: it adds without overwriting, takes any key, and puts a mistake under its field.
import assert from "node:assert/strict";
import { check, confirm, main, picture, publish, until, waitForMessages } from "./lib.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const field = (page, label) => page.locator("main form").getByLabel(label, { exact: true });
const submit = (page) => page.locator("main form").first().evaluate((form) => form.requestSubmit());
const isBlamed = (page, label) => field(page, label).and(page.locator("[aria-invalid=true]")).waitFor();

check("to add is not to overwrite", async ({ open, api }) => {
  await api("PUT", "users/taken", { password: "old", tags: "monitoring" });
  await api("PUT", "vhosts/taken", { description: "old" });
  await api("PUT", "queues/%2F/taken", { durable: true });
  await api("PUT", "exchanges/%2F/taken", { type: "direct", durable: true });
  await api("PUT", "policies/%2F/taken", { pattern: "^old$", definition: { expires: 1000 } });
  await api("PUT", "parameters/shovel/%2F/taken", { value: { "src-uri": "amqp://", "src-queue": "taken", "dest-uri": "amqp://", "dest-exchange": "taken" } });
  const before = await api("GET", "definitions");
  const page = await open();
  page.mayLog = /412/;
  for (const [where, add, more = {}] of [
    ["users", "Add user", { Password: "new" }], ["vhosts", "Add virtual host"], ["queues", "Add queue"], ["exchanges", "Add exchange"],
    ["policies", "Add policy", { "max-length": "5" }], ["shovels", "Add shovel", { "Source queue": "a", "Destination queue": "b" }],
  ]) {
    await page.goto(`/#/${where}`);
    await page.getByText(add, { exact: true }).click();
    for (const [label, text] of Object.entries({ Name: "taken", ...more })) await field(page, label).fill(text);
    await submit(page);
    await isBlamed(page, "Name");
    await page.getByText("taken already exists.").waitFor();
  }
  assert.deepEqual(await api("GET", "definitions"), before);
  await api("DELETE", "parameters/shovel/%2F/taken");
});

check("nor is it when somebody else has added the same while the form was open", async ({ open, api }) => {
  const page = await open();
  page.mayLog = /412/;
  await page.goto("/");
  await button(page, "Live").click(); // The lists do not learn of it.
  const nothing = { configure: "", write: "", read: "" };
  for (const { where, add, choices = {}, texts = {}, blamed, object, body, list = object } of [
    { where: "users/taken", add: "Add permission", blamed: "Virtual host", object: "permissions/%2F/taken", body: nothing },
    { where: "users/taken", add: "Add topic permission", blamed: "Exchange", object: "topic-permissions/%2F/taken", body: { ...nothing, exchange: "amq.topic" } },
    { where: "limits", add: "Limit a user", choices: { User: "taken" }, texts: { Channels: "9" }, blamed: "User", object: "user-limits/taken/max-channels", body: { value: 1 }, list: "user-limits" },
    { where: "traces", add: "Start a trace", texts: { Name: "taken" }, blamed: "Name", object: "traces/%2F/taken", body: { format: "json", pattern: "none" }, list: "traces?columns=format" },
    { where: "biographies", add: "Start a trace", texts: { Name: "taken" }, blamed: "Name", object: "message-traces/%2F/queue/taken", body: { sample: 7 }, list: "message-traces" },
  ]) {
    await page.goto(`/#/${where}`);
    await page.getByRole("heading", { name: new RegExp(where.split("/").pop().replace("traces", "tracing").replace("biographies", "history"), "i"), level: 1 }).waitFor({ state: "attached" });
    await button(page, add).click();
    for (const [label, value] of Object.entries(choices)) await field(page, label).selectOption(value);
    for (const [label, text] of Object.entries(texts)) await field(page, label).fill(text);
    await api("PUT", object, body);
    const before = await api("GET", list);
    await button(page, add).and(page.locator("form button")).click();
    await isBlamed(page, blamed);
    assert.deepEqual(await api("GET", list), before);
    await page.keyboard.press("Escape");
    await api("DELETE", object);
  }
});

check("a queue gets the type that was chosen, and any argument", async ({ open, api }) => {
  await api("PUT", "vhosts/%2F", { default_queue_type: "quorum" });
  const page = await open();
  page.mayLog = /400/;
  await page.goto("/#/queues");
  await button(page, "Add queue").click();
  assert.equal(await field(page, "Type").inputValue(), "quorum");
  await field(page, "Name").fill("plain");
  await field(page, "Type").selectOption("classic");
  for (const key of ["x-queue-master-locator", "x-max-priority"]) {
    await button(page, "Add a setting").click();
    await field(page, "Key").last().selectOption(key);
  }
  await field(page, "x-max-priority").fill("300");
  const offered = await field(page, "Key").last().locator("option").evaluateAll((all) => all.map(({ value }) => value));
  assert.deepEqual(["x-message-group", "x-fair-by", "x-rate-limit", "x-history"].filter((key) => !offered.includes(key)), []);
  await button(page, "Custom key").click();
  await page.getByRole("textbox", { name: "Key" }).fill("x-own");
  await field(page, "x-own").fill("7");
  await field(page, "Type").last().selectOption("number");
  await submit(page);
  await isBlamed(page, "x-max-priority");
  await picture(page, "add-queue");
  await field(page, "x-max-priority").fill("3");
  await submit(page);
  await page.getByRole("heading", { name: "plain" }).waitFor();
  const queue = await api("GET", "queues/%2F/plain");
  assert.deepEqual(queue.arguments, { "x-queue-type": "classic", "x-queue-master-locator": "min-masters", "x-max-priority": 3, "x-own": 7 });
  await api("PUT", "vhosts/%2F", { default_queue_type: "classic" });
});

check("a policy takes any key, and says which one is wrong", async ({ open, api }) => {
  const page = await open();
  page.mayLog = /400/;
  await page.goto("/#/policies?add=1");
  await field(page, "Name").fill("batch");
  await page.getByLabel(/^Pattern/).fill("^none$");
  await field(page, "Key").selectOption("ha-mode");
  await button(page, "Add a setting").click();
  await field(page, "Key").last().selectOption("ha-sync-batch-size");
  await field(page, "ha-sync-batch-size").fill("50");
  await button(page, "Custom key").click();
  await page.getByRole("textbox", { name: "Key" }).fill("no-such-key");
  await submit(page);
  await isBlamed(page, "no-such-key");
  await button(page, "Remove no-such-key").click();
  await submit(page);
  await page.getByText("Saved batch").waitFor();
  assert.deepEqual((await api("GET", "policies/%2F/batch")).definition, { "ha-mode": "all", "ha-sync-batch-size": 50 });
});

check("saving a virtual host's limits keeps those that the form does not show", async ({ open, api }) => {
  await api("PUT", "vhost-limits/taken/max-publish-rate", { value: 9 });
  const page = await open();
  await page.goto("/#/vhosts/taken");
  await field(page, "Queues").fill("5");
  await button(page, "Save limits").click();
  await page.getByText("Saved the limits for taken").waitFor();
  assert.deepEqual((await api("GET", "vhost-limits/taken"))[0].value, { "max-publish-rate": 9, "max-queues": 5 });
});

check("a virtual host's byte limit is set, and its use is shown", async ({ open, api }) => {
  await api("PUT", "vhosts/small", {});
  await api("PUT", "queues/small/kept", { durable: true });
  await api("POST", "exchanges/small/amq.default/publish", { routing_key: "kept", payload: "x".repeat(2000), payload_encoding: "string", properties: {} });
  const page = await open();
  await page.goto("/#/vhosts/small");
  await field(page, "Bytes on each node").fill("1,000");
  await button(page, "Save limits").click();
  const row = page.getByRole("region", { name: "Use of the byte limit" }).getByRole("row", { name: /small/ });
  await row.getByText("Publishers are blocked").waitFor();
  await row.getByText(/^Queues 2/).waitFor();
  await api("DELETE", "vhosts/small");
});

check("a whole queue, or all that a filter takes", async ({ open, api }) => {
  for (const name of ["source", "copies", "moved"]) await api("PUT", `queues/%2F/${name}`, { durable: true });
  for (let i = 0; i < 110; i++) await publish(api, "source", i % 2 ? "odd" : "even");
  const page = await open();
  const send = async (action, queue) => {
    await button(page, action).click();
    await page.getByLabel(/to queue$/).fill(queue);
    await page.keyboard.press("Enter");
  };
  await page.goto("/#/queues/%2F/source");
  await send("Copy all", "copies");
  await page.getByText("Copied 110 messages to copies").waitFor();
  await page.getByRole("searchbox").fill("odd");
  await send("Move matching", "moved");
  await page.getByText("Moved 55 messages to moved").waitFor();
  await page.getByRole("searchbox").fill("");
  await confirm(page, button(page, "Delete all"), "Delete all 55 messages");
  await page.getByText("source is empty.").waitFor();
  await page.goto("/#/queues/%2F/copies");
  await page.getByRole("heading", { name: "copies" }).waitFor();
  await page.getByRole("searchbox").fill("odd");
  await confirm(page, button(page, "Delete matching"), "Delete every match in the queue");
  await page.getByText("Deleted 55 messages from copies").waitFor();
  for (const [name, count] of [["source", 0], ["copies", 55], ["moved", 55]]) await waitForMessages(api, name, count);
});

check("a move that would drop messages asks first, and one that is refused says so", async ({ open, api }) => {
  await api("PUT", "queues/%2F/three", { durable: true });
  await api("PUT", "queues/%2F/dropping", { durable: true, arguments: { "x-max-length": 1 } });
  await api("PUT", "queues/%2F/refusing", { durable: true, arguments: { "x-max-length": 1, "x-overflow": "reject-publish" } });
  for (const payload of ["a", "b", "c"]) await publish(api, "three", payload);
  const page = await open();
  await page.goto("/#/queues/%2F/three");
  await button(page, "Move all").click();
  await page.getByLabel("Move to queue").fill("dropping");
  await page.keyboard.press("Enter");
  await button(page, "Continue and risk losing messages").waitFor();
  await page.getByLabel("Move to queue").fill("refusing");
  await page.keyboard.press("Enter");
  await page.getByText("three: 1 done, but 2 refused and left in place").waitFor();
  for (const [name, count] of [["three", 2], ["dropping", 0], ["refusing", 1]]) await waitForMessages(api, name, count);
  await button(page, "Move all").click();
  await page.getByLabel("Move to queue").fill("dropping");
  await page.keyboard.press("Enter");
  await button(page, "Continue and risk losing messages").click();
  await page.getByRole("alert").getByText("Moved 2 messages to dropping. Warning: queue 'dropping' has a length limit").waitFor();
});

check("get with requeue, ack and reject", async ({ open, api }) => {
  await api("PUT", "queues/%2F/rejected", { durable: true });
  await api("PUT", "queues/%2F/got", { durable: true, arguments: { "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "rejected" } });
  for (const payload of ["first", "second", "third"]) await publish(api, "got", payload);
  const page = await open();
  const taken = page.locator(".taken");
  await page.goto("/#/queues/%2F/got");
  await button(page, "Get messages").click();
  await button(page, "Get and requeue").click();
  await taken.getByText("first").waitFor();
  await field(page, "Ack mode").selectOption("Acknowledge and remove");
  await button(page, "Get and remove 1 message").click();
  await taken.getByText("Redelivered").waitFor();
  await field(page, "Ack mode").selectOption("Reject without requeueing");
  await button(page, "Get and reject 1 message").click();
  await taken.getByText("second").waitFor();
  await picture(page, "queue-get");
  await waitForMessages(api, "got", 1);
  await waitForMessages(api, "rejected", 1);
});

check("lists: a regular expression, and the virtual host", async ({ open, api }) => {
  await api("PUT", "vhosts/other", {});
  for (const name of ["%2F/re.1", "other/re.2", "other/re.x"]) await api("PUT", `queues/${name}`, { durable: true });
  const page = await open();
  page.mayLog = /400/; // while the expression is not finished
  await page.goto("/#/queues?sort=name&up=1");
  await page.getByLabel("Regex").check();
  await page.getByRole("searchbox").fill("^re\\.(");
  await page.getByText("This regular expression is incomplete").waitFor();
  await page.keyboard.type("1|2)$");
  await page.getByText("1–2 of 2").waitFor();
  assert.deepEqual(await page.locator(".queues td.vhost").allInnerTexts(), ["/", "other"]);
  await picture(page, "queues-vhosts");
  for (const name of ["re1", "rex"]) await api("PUT", `policies/other/${name}`, { pattern: "^none$", definition: { expires: 1000 } });
  await page.goto("/#/policies?regex=1&name=^re[0-9]");
  await page.getByRole("link", { name: "re1" }).waitFor();
  assert.deepEqual(await page.locator(".pols .name").allInnerTexts(), ["re1"]);
});

check("the other lists name the virtual host, and all follow the chosen one", async ({ open, api, startClients }) => {
  startClients("--queue", "live", "--rate", "1");
  await until(async () => (await api("GET", "consumers")).length, "a consumer");
  for (const [vhost, name] of [["%2F", "of-root"], ["other", "of-other"]]) {
    await api("PUT", `parameters/shovel/${vhost}/${name}`, { value: { "src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b" } });
    await api("PUT", `parameters/federation-upstream/${vhost}/${name}`, { value: { uri: "amqp://" } });
    await api("PUT", `vhost-limits/${vhost}/max-queues`, { value: 500 });
  }
  await api("POST", "exchanges/other/amq.default/publish", { routing_key: "re.2", payload: "", payload_encoding: "string", properties: {} });
  const page = await open();
  const shows = (cells, wanted) => until(async () => [...new Set(await page.locator(cells).allInnerTexts())].join() === wanted, `${wanted} in ${page.url()}`);
  for (const list of ["connections", "channels", "exchanges"]) {
    await page.goto(`/#/${list}`);
    await page.locator(`tr:has(a[href^="#/${list}/"]) td.vhost`).getByText("/", { exact: true }).first().waitFor();
  }
  await page.getByRole("combobox", { name: "Virtual host" }).selectOption("other");
  for (const [list, title] of [["shovels", "Dynamic shovels"], ["federation", "Upstreams"], ["limits", "Virtual host limits"], ["parameters", "Runtime parameters"]]) {
    await page.goto(`/#/${list}`);
    await page.getByRole("heading", { name: title }).waitFor();
    await shows('td[data-title="Virtual host"]', "other");
  }
  await page.goto("/#/");
  await shows(".fig b >> nth=0", "1");
  for (const [title, list] of [["Queues", "queues/other"], ["Exchanges", "exchanges/other"], ["Consumers", "consumers/other"], ["Channels", "vhosts/other/channels"]]) {
    await shows(`.facts dt:text-is("${title}") + dd`, String((await api("GET", list)).length));
  }
});

await main();
