#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 240
// What people come for, clicked through against a broker with traffic.
import { readFileSync } from "node:fs";
import { check, confirm, main, picture, publish, waitForMessages } from "./lib.mjs";

const button = (page, name, options = {}) => page.getByRole("button", { name, exact: true, ...options });

// Publishes until it is told to stop.
function traffic(api, queue) {
  let goesOn = true;
  const done = (async () => { for (let i = 0; goesOn; i++) await publish(api, queue, JSON.stringify({ order: i }), { content_type: "application/json" }); })();
  return async () => {
    goesOn = false;
    await done;
  };
}

check("a wrong password, then the right one", async ({ open }) => {
  const page = await open({ user: null });
  page.mayLog = /401/;
  await page.goto("/");
  await page.getByLabel("Username").fill("guest");
  await page.getByLabel("Password").fill("wrong");
  await button(page, "Log in").click();
  await page.getByText("Wrong username or password").waitFor();
  await page.getByLabel("Password").fill("guest");
  await button(page, "Log in").click();
  await page.getByText("The broker is running.").waitFor();
  await button(page, "guest").click();
  await button(page, "Log out").click();
  await page.getByLabel("Username").waitFor();
});

check("a stream and a super stream", async ({ open, api }) => {
  const page = await open();
  for (const [name, type] of [["invoices", "super stream"], ["journal", "stream"]]) {
    await page.goto("/#/queues");
    await button(page, "Add queue").click();
    await page.getByLabel("Name", { exact: true }).fill(name);
    await page.getByLabel("Type", { exact: true }).selectOption(type);
    await button(page, "Add a setting").click();
    await page.getByLabel("x-max-age", { exact: true }).fill("7D");
    await button(page, "Add queue").click();
    await page.getByRole("heading", { name, exact: true }).waitFor();
  }
  await page.getByText("Old segments are deleted once the stream exceeds 7D.").waitFor();
  await page.getByText("journal is empty.").waitFor();
  if (await button(page, "Purge").count()) throw new Error("a stream cannot be purged");
  await api("DELETE", "queues/%2F/invoices-2");
  await api("DELETE", "stream/super-streams/%2F/invoices");
  await api("DELETE", "queues/%2F/journal");
});

check("a queue's life: declared, bound, filled, looked at, watched, deleted", async ({ open, api }) => {
  const page = await open();
  await page.goto("/#/queues");
  await button(page, "Add queue").click();
  await page.getByLabel("Name", { exact: true }).fill("orders");
  await button(page, "Add queue").click();
  await page.getByRole("heading", { name: "orders", exact: true }).waitFor();

  await button(page, "Add binding").click();
  await page.getByLabel("From exchange").fill("amq.topic");
  await page.getByLabel("Routing key", { exact: true }).first().fill("order.*");
  await button(page, "Add binding").last().click();
  await page.getByRole("link", { name: /amq\.topic/ }).first().waitFor();

  const stop = traffic(api, "orders");
  await page.waitForFunction(() => /Incoming[1-9]/.test(document.querySelector(".facts").textContent));
  const now = () => page.getByRole("img", { name: /^Message rates/ }).getAttribute("aria-label");
  const before = await now();
  while ((await now()) === before) await page.waitForTimeout(200); // the chart moves
  await stop();

  await button(page, "Refresh").click();
  await page.getByText('"order": ').first().waitFor();
  await page.getByRole("searchbox", { name: "Routing key, header or text" }).fill('"order": 3}');
  await page.getByText("No messages match.").waitFor(); // JSON of a program has no spaces
  await page.getByRole("searchbox", { name: "Routing key, header or text" }).fill('{"order":3}');
  await page.waitForFunction(() => document.querySelectorAll(".msgs .list tbody tr").length === 1);
  await page.getByRole("checkbox", { name: /Select message/ }).check();
  const { messages } = await api("GET", "queues/%2F/orders");
  await confirm(page, button(page, "Delete").last(), "Delete 1 message");
  await page.getByText("Deleted 1 message from orders").waitFor();
  await waitForMessages(api, "orders", messages - 1);
  await picture(page, "flow-queue");

  await page.waitForFunction(() => /Purge/.test(document.body.textContent));
  await confirm(page, button(page, "Purge"), /^Purge [\d,]+ messages/);
  await page.getByText(/^Purged [\d,]+ messages from orders/).waitFor();
  await confirm(page, button(page, "Delete").first(), /^Delete orders|^Delete with/);
  await page.waitForURL(/#\/queues$/);
  if ((await api("GET", "queues")).some(({ name }) => name === "orders")) throw new Error("it is still there");
});

check("dead letters go back where they died", async ({ open, api }) => {
  await api("PUT", "queues/%2F/dead", { durable: true });
  await api("PUT", "queues/%2F/work", { durable: true, arguments: { "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead" } });
  for (let i = 0; i < 4; i++) await publish(api, "work", `m${i}`);
  await api("POST", "queues/%2F/work/get", { count: 4, ackmode: "reject_requeue_false", encoding: "auto" });
  const page = await open();
  await page.goto("/#/queues/%2F/dead");
  await page.getByText(/^Rejected by a consumer of work/).waitFor();
  await page.getByRole("checkbox", { name: "Select message 0" }).check();
  await confirm(page, button(page, "Return selected"), "Return 1 dead letter");
  await page.getByText("Returned 1 dead letter from dead").waitFor();
  await page.getByRole("searchbox").fill("body=m3");
  await confirm(page, button(page, "Return matching"), "Return every match in the queue");
  await page.getByText("No messages match.").waitFor();
  await waitForMessages(api, "dead", 2);
  await page.getByRole("searchbox").fill("");
  await confirm(page, button(page, "Return dead letters"), "Return every dead letter in the queue");
  await page.getByText("Returned 2 dead letters from dead").waitFor();
  await waitForMessages(api, "work", 4);
});

check("what clients write by mistake is shown all the same", async ({ open, api }) => {
  await api("PUT", "queues/%2F/strange", { durable: true });
  await publish(api, "strange", "microseconds", { timestamp: 1700000000000000 });
  await publish(api, "strange", "no death", { headers: { "x-death": ["abc"] } });
  await publish(api, "strange", "[".repeat(20000) + "]".repeat(20000));
  const page = await open();
  await page.goto("/#/queues/%2F/strange");
  for (let i = 0; i < 3; i++) {
    await page.locator(".msgs .list tbody tr").nth(i).click();
    await page.waitForFunction((n) => document.querySelector(`.msgs .list tbody tr:nth-child(${n}).on`), i + 1);
  }
  await page.getByText("[[[[[").waitFor();
  await page.goto("/#/queues/%");
  await page.getByRole("heading").first().waitFor();
});

check("a user, and what he may do", async ({ open, api }) => {
  const page = await open();
  await page.goto("/#/users");
  await button(page, "Add user").click();
  await page.getByLabel("Name", { exact: true }).fill("anna");
  await page.getByLabel("Password").fill("anna's password");
  await button(page, "Add user").click();
  await page.getByText("Added anna").waitFor();
  const permissions = await api("GET", "users/anna/permissions");
  if (permissions.length) throw new Error(`nobody asked for ${JSON.stringify(permissions)}`);
  const hers = await open({ user: ["anna", "anna's password"] }); // without a tag she may not see the page
  hers.mayLog = /401/;
  await hers.goto("/");
  await hers.getByLabel("Username").waitFor();
});

check("a policy shows what it matches and drops before it is saved", async ({ open, api }) => {
  await api("PUT", "queues/%2F/long", { durable: true });
  for (let i = 0; i < 12; i++) await publish(api, "long");
  const page = await open();
  page.mayLog = /400/; // while the pattern is not finished
  await page.goto("/#/policies");
  await button(page, "Live").click(); // A pause must not hide the loss.
  await page.getByRole("link", { name: "Add policy" }).click();
  await page.getByLabel("Name", { exact: true }).fill("short");
  const pattern = page.getByLabel(/^Pattern/);
  await pattern.fill("^lo(");
  await page.getByText("This pattern is incomplete.").waitFor();
  await pattern.fill("^lo");
  await page.getByLabel("Key").first().selectOption("max-length");
  await page.getByLabel("max-length", { exact: true }).fill("10");
  await page.getByText("long is over the new limit.").waitFor();
  await picture(page, "flow-policy");
  await button(page, "Save and drop 2 messages").waitFor();
  // Who saves before the preview has answered has not been told of this loss.
  await page.getByLabel("max-length", { exact: true }).evaluate((input) => {
    input.value = "9";
    input.dispatchEvent(new Event("input"));
    input.form.requestSubmit();
  });
  await page.getByText("Not saved yet, because this drops messages.").waitFor();
  await waitForMessages(api, "long", 12);
  await button(page, "Save and drop 3 messages").click();
  await page.getByRole("link", { name: "short" }).waitFor();
  await waitForMessages(api, "long", 9);
});

check("deleting a policy says what the next policy drops", async ({ open, api }) => {
  await api("PUT", "policies/%2F/tight", { pattern: "^spared", definition: { "max-length": 1 } });
  await api("PUT", "policies/%2F/roomy", { pattern: "^spared", definition: { "max-length": 9 }, priority: 1 });
  await api("PUT", "queues/%2F/spared", { durable: true });
  for (let i = 0; i < 3; i++) await publish(api, "spared");
  const page = await open();
  await page.goto("/#/policies/%2F/roomy");
  await confirm(page, button(page, "Delete"), "Delete and drop 2 messages");
  await waitForMessages(api, "spared", 1);
  await api("DELETE", "queues/%2F/spared");
  await api("DELETE", "policies/%2F/tight");
});

check("a policy that shortens a stream's retention says so", async ({ open, api }) => {
  await api("PUT", "queues/%2F/journal", { durable: true, arguments: { "x-queue-type": "stream" } });
  await api("POST", "exchanges/%2F/amq.default/publish", { routing_key: "journal", payload: "a", payload_encoding: "string", properties: {} });
  await waitForMessages(api, "journal", 1);
  const page = await open();
  page.mayLog = /400/; // while the form is not finished
  await page.goto("/#/policies");
  await page.getByRole("link", { name: "Add policy" }).click();
  await page.getByLabel(/^Pattern/).fill("^journal");
  await page.getByLabel("Key").first().selectOption("max-age");
  await page.getByLabel("max-age", { exact: true }).fill("1s");
  await page.getByText("The retention of journal gets shorter.").waitFor();
  await button(page, "Save and drop the oldest messages").waitFor();
  await api("DELETE", "queues/%2F/journal");
});

check("a policy that drops waiting dead letters says so", async ({ open, api }) => {
  const definition = { "dead-letter-exchange": "missing", "dead-letter-strategy": "at-least-once", overflow: "reject-publish" };
  await api("PUT", "policies/%2F/keeping", { pattern: "^letters", definition, priority: -1 });
  await api("PUT", "queues/%2F/letters", { durable: true, arguments: { "x-queue-type": "quorum" } });
  await api("POST", "exchanges/%2F/amq.default/publish", { routing_key: "letters", payload: "a", payload_encoding: "string", properties: {} });
  await api("POST", "queues/%2F/letters/get", { count: 1, ackmode: "reject_requeue_false", encoding: "auto" });
  const page = await open();
  page.mayLog = /400/; // while the form is not finished
  await page.goto("/#/policies");
  await page.getByRole("link", { name: "Add policy" }).click();
  await page.getByLabel(/^Pattern/).fill("^letters");
  await page.getByLabel("Key").first().selectOption("max-length");
  await page.getByLabel("max-length", { exact: true }).fill("9");
  await page.getByText("Dead letters wait in letters.").waitFor();
  await button(page, "Save and drop 1 message").waitFor();
  await api("DELETE", "queues/%2F/letters");
  await api("DELETE", "policies/%2F/keeping");
});

check("definitions go out and come in again", async ({ open, api }) => {
  await api("PUT", "queues/%2F/exported", { durable: true });
  const page = await open();
  page.mayLog = /400/; // the import that is refused
  await page.goto("/#/definitions");
  const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Download definitions").click()]);
  const text = readFileSync(await download.path(), "utf8");
  await api("DELETE", "queues/%2F/exported");
  const file = (name, content) => ({ name, mimeType: "application/json", buffer: Buffer.from(content) });
  await page.locator("input[type=file]").setInputFiles(file("wrong.json", '{"queues": [{"name": 7, "vhost": "/"}]}'));
  await button(page, "Import").click();
  await page.getByText(/Nothing was imported/).waitFor();
  await page.locator("input[type=file]").setInputFiles(file("all.json", Buffer.from(`\ufeff${text.slice(0, -1)},}`, "utf16le")));
  await page.getByText(/\d+ queues?\b/).waitFor();
  await button(page, "Import").click();
  await page.getByText(/^Imported all\.json/).first().waitFor();
  await api("GET", "queues/%2F/exported");
});

check("the overview tells of RabbitMQ's data", async ({ open }) => {
  const page = await open();
  await page.route("**/api/overview*", async (route) => {
    const answer = await route.fetch();
    await route.fulfill({ json: { ...(await answer.json()), unread_rabbitmq_data: "/var/lib/rabbitmq/mnesia/rabbit@old" } });
  });
  await page.goto("/");
  await page.getByText(/rabbit@old.*import-from/).waitFor();
  await picture(page, "rabbitmq-data");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

check("a shovel is added and changed, and its password is not shown", async ({ open, api }) => {
  const page = await open();
  await page.goto("/#/shovels");
  await button(page, "Add shovel").click();
  for (const [label, text] of [["Name", "mover"], ["Source URI", "amqp://guest:sesame@"], ["Source queue", "from"], ["Destination queue", "to"]]) {
    await page.getByLabel(label, { exact: true }).fill(text);
  }
  await button(page, "Add shovel").click();
  await button(page, "Edit mover").click();
  await page.getByLabel("Prefetch").fill("7");
  await page.getByText("running", { exact: true }).waitFor();
  await picture(page, "shovel");
  await button(page, "Save").click();
  await button(page, "Save").waitFor({ state: "detached" });
  const { value } = (await api("GET", "definitions")).parameters.find(({ name }) => name === "mover");
  if (value["src-uri"] !== "amqp://guest:sesame@" || value["src-prefetch-count"] !== 7) throw new Error(JSON.stringify(value));
  if ((await page.content()).includes("sesame")) throw new Error("the password is shown");
  await button(page, "Remove mover").click();
  await page.getByText("Removed mover").waitFor();
});

check("an upstream is added, and its link tells why it is down", async ({ open, api }) => {
  await api("PUT", "policies/%2F/federate", { pattern: "^amq.match$", definition: { "federation-upstream": "far" } });
  const page = await open();
  await page.goto("/#/federation");
  await button(page, "Add upstream").click();
  await page.getByLabel("Name", { exact: true }).fill("far");
  await page.getByLabel("URI").fill("amqp:///missing");
  await button(page, "Add upstream").click();
  await page.getByText("vhost missing not found").waitFor();
  await picture(page, "federation-link");
  await button(page, "Restart amq.match").click();
  await page.getByText("Restarted amq.match").waitFor();
  await api("DELETE", "policies/%2F/federate");
});

await main();
