#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 400
// Any text works: in every field of every form, and in every view that then shows it.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { check, confirm, main, picture, root, until } from "./lib.mjs";

const ODD = `🐰한글 %2F%/#?"'<b>&+\\`;
const longest = (start) => start + "w".repeat(251 - Buffer.byteLength(start)) + "🐰"; // 255 bytes
const TEXT = longest(ODD);
const NAME = encodeURIComponent(TEXT);
const TYPED = "input:enabled:not([type]), input[type=password]:enabled, input[type=search], textarea";

// Every form of the page, by the file that has it. The last check compares this with the sources and with what was typed.
const FORMS = {
  "pages/add_exchange.jsx": ["Add exchange"],
  "pages/add_queue.jsx": ["Add queue"],
  "pages/connection.jsx": ["Close connection"],
  "pages/login.jsx": ["login"],
  "pages/admin/backup.jsx": ["backup"],
  "pages/admin/biographies.jsx": ["biography rule", "biography search"],
  "pages/admin/cluster.jsx": ["cluster name"],
  "pages/admin/definitions.jsx": ["export", "import"],
  "pages/admin/federation.jsx": ["Add upstream"],
  "pages/admin/limits.jsx": ["Limit a virtual host"],
  "pages/admin/parameters.jsx": ["Add parameter", "Add global parameter"],
  "pages/admin/permissions.jsx": ["Add permission", "Add topic permission"],
  "pages/admin/policy_editor.jsx": ["Add policy"],
  "pages/admin/shovels.jsx": ["Add shovel"],
  "pages/admin/traces.jsx": ["Start a trace"],
  "pages/admin/user.jsx": ["password", "user's limits", "tags"],
  "pages/admin/users.jsx": ["Add user"],
  "pages/admin/vhost.jsx": ["vhost's properties", "vhost's limits"],
  "pages/admin/vhosts.jsx": ["Add virtual host"],
  "parts/add_binding.jsx": ["Add binding"],
  "parts/alter_queue.jsx": ["Alter queue"],
  "parts/get_messages.jsx": ["Get messages"],
  "parts/messages.jsx": ["Copy matching"],
  "parts/publish.jsx": ["publish"],
  "parts/queue_controls.jsx": ["Rewind", "Limit publishers", "Extend ack timeout", "Fork"],
};
// Forms are made of these, and they are none by themselves.
const FORM_PARTS = ["parts/bridges.jsx", "parts/dialog.jsx", "parts/editable_list.jsx", "parts/request_form.jsx"];
const filled = { forms: new Set(), labels: new Set() };

const button = (page, name) => page.getByRole("button", { name, exact: true });
const exists = (api, where) => until(() => api("GET", where).catch(() => null), where.replaceAll(NAME, "NAME"));

async function visit(page, where) {
  await page.goto(`/#/${where}`);
  await page.locator("main h1").first().waitFor({ state: "attached" });
  await page.waitForFunction(() => !document.querySelector("main [aria-busy]"));
}

// The parts that have failed, and what is wider than the window. Charts and pictures follow a new width a frame later.
const inspect = (page) => page.evaluate(async () => {
  const root = document.documentElement;
  const isWide = () => root.scrollWidth > root.clientWidth;
  for (let i = 0; i < 20 && isWide(); i++) await new Promise(requestAnimationFrame);
  const wide = isWide() ? [...document.querySelectorAll("body *")].filter((one) => one.getBoundingClientRect().right > root.clientWidth && !one.closest("nav")) : [];
  return [...[...document.querySelectorAll(".fault")].map((one) => one.textContent), ...(isWide() ? [`too wide: ${wide.slice(0, 3).map((one) => one.outerHTML.slice(0, 60))}`] : [])];
});

/* Opens a form (`opener`: the words of its button; `within`: the label of a field that it has), and types TEXT into each field.
 * `strict` has, by label, the fields that take no free text. They get TEXT first, which must be refused in words, and then their value.
 * `name` is that of FORMS. */
async function fillIn(page, { opener, name = opener, within, text = TEXT, choices = {}, clicks = [], strict = {} }) {
  if (opener) await page.locator("main").getByRole("button", { name: opener, exact: true }).or(page.locator("main a.btn").getByText(opener, { exact: true })).click();
  const form = page.locator("main form").filter({ has: page.getByLabel(within) }).first();
  const submit = () => form.evaluate((one) => one.requestSubmit());
  await form.waitFor();
  for (const [label, value] of Object.entries(choices)) await form.getByLabel(label, { exact: true }).first().selectOption(value);
  for (const words of clicks) await form.getByText(words, { exact: true }).click();
  for (const summary of await form.locator("details:not([open]) summary").all()) await summary.click();
  for (const input of await form.locator(TYPED).elementHandles()) {
    await input.fill(text);
    await input.dispatchEvent("change");
  }
  filled.forms.add(name);
  const labels = await form.locator(`${TYPED}, [type=datetime-local]`).evaluateAll((all) => all.map((one) => one.labels[0]?.firstChild.textContent));
  for (const label of labels) filled.labels.add(label);
  if (Object.keys(strict).length) {
    await submit();
    await form.locator(".hint.bad:not(:empty)").first().waitFor();
    for (const [label, value] of Object.entries(strict)) await form.getByLabel(new RegExp(`^${label}`)).first().fill(value);
  }
  await submit();
}

const PATTERN = `^${TEXT.replace(/[\\?+]/g, "\\$&")}$`;
const cleared = (...labels) => Object.fromEntries(labels.map((label) => [label, ""]));
const inVhost = { "Virtual host": TEXT };

check("queues, exchanges, bindings and messages", async ({ open, api }) => {
  const page = await open();
  page.mayLog = /status of 40[04]/;
  const queue = `queues/${NAME}/${NAME}`;
  await visit(page, "vhosts");
  await fillIn(page, { opener: "Add virtual host", within: "Description" });
  await page.getByRole("heading", { name: TEXT }).waitFor();
  assert.equal((await exists(api, `vhosts/${NAME}`)).description, TEXT);
  await visit(page, "exchanges");
  await fillIn(page, { opener: "Add exchange", within: "Name", choices: inVhost, clicks: ["Custom key"] });
  assert.equal((await exists(api, `exchanges/${NAME}/${NAME}`)).arguments[TEXT], TEXT);
  await page.getByRole("heading", { name: TEXT }).waitFor();
  await visit(page, "queues");
  await fillIn(page, { opener: "Add queue", within: "Name", choices: inVhost, clicks: ["Custom key"] });
  assert.equal((await exists(api, queue)).arguments[TEXT], TEXT);
  await fillIn(page, { opener: "Add binding", within: "From exchange" });
  await page.locator(`.route a[href^="#/exchanges/"]`).nth(1).waitFor();

  await visit(page, `exchanges/${NAME}/${NAME}`);
  await fillIn(page, { opener: "Add binding", within: /^Queue$/ });
  await page.getByText(`Bound ${TEXT} to ${TEXT}`).last().waitFor();
  await fillIn(page, { name: "publish", within: /^Payload$/, clicks: ["Add a setting"] });
  await page.getByText("It reached 1 queue").waitFor();
  await visit(page, queue);
  await page.getByRole("searchbox").fill(TEXT);
  await button(page, "Copy matching").waitFor();
  assert.equal(await page.locator("pre").innerText(), TEXT);
  await fillIn(page, { opener: "Copy matching", within: "Copy to queue" });
  await page.getByText(`Copied 1 message to ${TEXT}`).waitFor();
  await fillIn(page, { opener: "Fork", within: /^Name$/, strict: { Name: `fork${ODD}` } });
  await exists(api, `queues/${NAME}/${encodeURIComponent(`fork${ODD}`)}`);
  await fillIn(page, { opener: "Get messages", within: "Ack mode", strict: { "Number of": "1" } });
  await page.getByText("Got 1 message.").waitFor();
  await fillIn(page, { opener: "Limit publishers", within: "Publishes per second", strict: { Publishes: "900" } });
  await until(async () => (await api("GET", queue)).max_publish_rate === 900, "the limit");
  await fillIn(page, { opener: "Extend ack timeout", within: "Minutes from now", strict: { Minutes: "5" } });
  await page.getByLabel("Minutes from now").waitFor({ state: "detached" });
  await fillIn(page, { opener: "Publish message", within: /^Payload$/ });
  await page.getByText(`Published to ${TEXT}.`).waitFor();
  await fillIn(page, { opener: "Alter queue", within: "Apply it even if", text: ODD });
  await until(async () => Object.values((await api("GET", queue)).arguments).includes(ODD), "the new argument");
  await api("POST", `${queue}/alter`, { arguments: { [TEXT]: TEXT } });
});

check("rewind, and a super stream", async ({ open, api }) => {
  const page = await open();
  page.mayLog = /status of 400/;
  const past = `queues/${NAME}/past`;
  await api("PUT", past, { durable: true, arguments: { "x-history": "1h" } });
  for (const payload of [TEXT, "other"]) await api("POST", `exchanges/${NAME}/amq.default/publish`, { routing_key: "past", payload, payload_encoding: "string", properties: {} });
  await api("POST", `${past}/get`, { count: 2, ackmode: "ack_requeue_false", encoding: "auto" });
  await visit(page, past);
  await fillIn(page, { opener: "Rewind", within: "Until", strict: { "Acknowledged since": "2020-01-01T10:30", Until: "2100-01-01T10:30" } });
  await page.getByText(`Replayed 1 acknowledged message into ${TEXT}`).waitFor();

  await visit(page, "queues");
  await fillIn(page, { opener: "Add queue", within: "Name", choices: { ...inVhost, Type: "super stream" }, strict: { Name: `super${ODD}`, Partitions: ODD } });
  await page.getByRole("heading", { name: `super${ODD}` }).waitFor();
  assert.equal((await api("GET", `queues/${NAME}/${encodeURIComponent(`super${ODD}-${ODD}`)}`)).type, "stream");
});

check("users, policies and parameters", async ({ open, api }) => {
  const page = await open();
  page.mayLog = /status of 400/;
  await visit(page, "users");
  await fillIn(page, { opener: "Add user", within: /^Password$/, choices: { "Full access to": TEXT } });
  await exists(api, `permissions/${NAME}/${NAME}`);
  await fillIn(page, { opener: "Add topic permission", within: /^Exchange$/, choices: inVhost });
  await exists(api, `topic-permissions/${NAME}/${NAME}`);
  await fillIn(page, { opener: "Add permission", within: /^Configure/ });
  assert.equal((await exists(api, `permissions/%2F/${NAME}`)).read, TEXT);
  await fillIn(page, { name: "password", within: "New password" });
  await page.getByText(`Changed the password for ${TEXT}`).waitFor();
  await fillIn(page, { name: "user's limits", within: "May connect from", strict: { Connections: "9", Channels: "", "May connect": "" } });
  await until(async () => (await api("GET", `users/${NAME}`)).limits["max-connections"] === 9, "the user's limit");
  await fillIn(page, { name: "tags", within: "Other tags", clicks: ["View and manage the user's own virtual hosts"] });
  await page.getByText(`Saved the tags for ${TEXT}`).waitFor();
  assert.deepEqual((await api("GET", `users/${NAME}`)).tags, ["management", ...TEXT.split(" ")]);

  await api("PUT", `vhosts/${NAME}`, { description: "" });
  await visit(page, `vhosts/${NAME}`);
  await fillIn(page, { name: "vhost's properties", within: "Description" });
  await until(async () => (await api("GET", `vhosts/${NAME}`)).description === TEXT, "the description");
  await fillIn(page, { name: "vhost's limits", within: /^Queues$/, strict: cleared("Connections", "Queues", "Bytes on each node") });
  await page.getByText(`Saved the limits for ${TEXT}`).waitFor();

  await visit(page, "policies");
  await fillIn(page, { opener: "Add policy", within: /^Pattern/, choices: { ...inVhost, Key: "dead-letter-exchange" }, strict: { Pattern: PATTERN, Priority: "1" } });
  await until(async () => (await api("GET", `queues/${NAME}/${NAME}`)).policy === TEXT, "the policy");
  await fillIn(page, { opener: "Add operator policy", within: /^Pattern/, choices: inVhost, strict: { Pattern: PATTERN, Priority: "1", "max-length": "99" } });
  await exists(api, `operator-policies/${NAME}/${NAME}`);
  await visit(page, "limits");
  await fillIn(page, { opener: "Limit a virtual host", within: "Queues", choices: inVhost, strict: { Connections: "", Queues: "99", Bytes: "", Publishes: "" } });
  await until(async () => (await api("GET", `vhost-limits/${NAME}`)).length, "the limit");
  await fillIn(page, { opener: "Limit a user", within: "Channels", choices: { User: "guest" }, strict: { Connections: "", Channels: "99", Publishes: "" } });
  await until(async () => (await api("GET", "users/guest")).limits["max-channels"] === 99, "the limit of guest");
  await visit(page, "shovels");
  await fillIn(page, { opener: "Add shovel", within: "Source URI", strict: { "Source URI": "amqp://", "Destination URI": "amqp://", "Destination queue": ODD, Prefetch: "",
    ...cleared("Source exchange", "Source routing key", "Source address", "Destination exchange", "Destination routing key", "Destination address", "Reconnect", "Delete after", "More keys") } });
  await exists(api, `queues/%2F/${encodeURIComponent(ODD)}`);
  await visit(page, "federation");
  await fillIn(page, { opener: "Add upstream", within: "URI",
    strict: { URI: "amqp://", "Max hops": "", Prefetch: "", Reconnect: "", Expires: "", "Message TTL": "", "More keys": "" } });
  await exists(api, `parameters/federation-upstream/%2F/${NAME}`);
  await visit(page, "parameters");
  await fillIn(page, { opener: "Add parameter", within: "Component", strict: { Component: "federation-upstream-set", Value: JSON.stringify([{ upstream: TEXT }]) } });
  assert.deepEqual((await exists(api, `parameters/federation-upstream-set/%2F/${NAME}`)).value, [{ upstream: TEXT }]);
  await fillIn(page, { opener: "Add global parameter", within: /^Value/, strict: { Value: JSON.stringify(TEXT) } });
  assert.equal((await exists(api, `global-parameters/${NAME}`)).value, TEXT);
  await visit(page, "traces");
  await fillIn(page, { opener: "Start a trace", within: "Max payload", strict: { Name: ODD.replace("/", ""), Messages: "#", "Max payload": "" } });
  await page.getByRole("link", { name: /^🐰한글/ }).click(); // its file is downloaded
  await visit(page, "biographies");
  await fillIn(page, { opener: "Start a trace", name: "biography rule", within: "Sample 1 in N", choices: inVhost, strict: { "Sample 1": "1" } });
  await page.getByRole("cell", { name: TEXT }).first().waitFor();
  await fillIn(page, { name: "biography search", within: "Message ID, correlation ID" });
  await page.getByText("None.", { exact: true }).waitFor();
  await visit(page, "cluster-name");
  await fillIn(page, { name: "cluster name", within: /^Name$/ });
  await page.locator("header .where").getByText(TEXT).waitFor();
});

check("login, export, import and backup", async ({ open, api, atEnd }) => {
  const visitor = await open({ user: null });
  await visitor.goto("/");
  await fillIn(visitor, { name: "login", within: "Username" });
  await visitor.locator("header").getByRole("button", { name: TEXT }).waitFor();

  const page = await open();
  await visit(page, "definitions");
  const [download] = await Promise.all([page.waitForEvent("download"), fillIn(page, { name: "export", within: /^Virtual host$/, choices: inVhost })]);
  const queue = JSON.parse(readFileSync(await download.path(), "utf8")).queues.find(({ name }) => name === TEXT);
  const imported = longest(`imported${ODD}`);
  await page.getByLabel("File").setInputFiles({ name: TEXT, mimeType: "application/json", buffer: Buffer.from(JSON.stringify({ queues: [{ ...queue, name: imported }] })) });
  await fillIn(page, { name: "import", within: "Into", choices: { Into: TEXT } });
  await page.getByText(`Imported ${TEXT}`).waitFor();
  assert.equal((await api("GET", `queues/${NAME}/${encodeURIComponent(imported)}`)).arguments[TEXT], TEXT);

  const parent = mkdtempSync(`${tmpdir()}/tokkimq-backup-`);
  const directory = `${parent}/${longest(ODD.replace("/", ""))}`;
  atEnd(() => rmSync(parent, { recursive: true }));
  await visit(page, "backup");
  await fillIn(page, { name: "backup", within: "Directory", strict: { Directory: directory, "Rate limit": "" } });
  await page.getByText("The backup is complete.").waitFor();
  await page.getByText(directory, { exact: true }).waitFor();
  assert.ok(readdirSync(directory).includes("manifest.1"));
});

const CLIENT = `import sys, pika
p = pika.URLParameters(sys.argv[1])
p.virtual_host, p.credentials, p.client_properties = sys.argv[2], pika.PlainCredentials(sys.argv[2], sys.argv[2]), {"connection_name": sys.argv[2]}
channel = pika.BlockingConnection(p).channel()
channel.basic_qos(prefetch_count=1)
channel.basic_consume(sys.argv[2], lambda *_: None, consumer_tag=sys.argv[2])
print(flush=True)
try:
    channel.start_consuming()
except pika.exceptions.ConnectionClosedByBroker as closed:
    print(closed.reply_text, end="")`;

// The checks above have made what is shown here.
check("every view, and a reason that travels in a header", async ({ open, api, amqp }) => {
  const client = spawn("/usr/bin/python3", ["-uc", CLIENT, amqp, TEXT], { stdio: ["ignore", "pipe", "inherit"], env: { ...process.env, PYTHONUTF8: "1" } });
  let said = "";
  client.stdout.setEncoding("utf8").on("data", (text) => { said += text; });
  const ended = once(client, "close");
  try {
    await until(() => said, "the client");
    const channel = (await api("GET", "channels")).find(({ vhost }) => vhost === TEXT);
    const connection = `connections/${encodeURIComponent(channel.connection_details.name)}`;
    const page = await open();
    const faults = [];
    const both = `${NAME}/${NAME}`;
    for (const where of ["", "connections", "channels", `channels/${encodeURIComponent(channel.name)}`, "exchanges", `exchanges/${both}`, `exchanges/${both}?bindings=table`,
      `queues?name=${NAME}`, `queues/${both}`, "users", `users/${NAME}`, "vhosts", `vhosts/${NAME}`, `policies/${both}`, `operator-policies/${both}`, "limits", "shovels",
      "federation", "parameters", "definitions", "backup", "traces", "biographies", "audit", "cluster-name", connection]) {
      await visit(page, where);
      for (const width of [390, 1440]) {
        await page.setViewportSize({ width, height: 900 });
        faults.push(...(await inspect(page)).map((fault) => `${where.replaceAll(NAME, "NAME")} at ${width} px: ${fault}`));
        if (where === `queues/${both}`) await picture(page, `long-names-${width}`);
      }
    }
    // AMQP has room for 232 bytes of this reason, which ends within a syllable.
    const reason = `${ODD}${"w".repeat(231 - Buffer.byteLength(ODD))}`;
    await fillIn(page, { opener: "Close connection", within: "Reason", text: reason + "한".repeat(8) });
    await ended;
    assert.deepEqual(faults, []);
    assert.equal(said.trim(), `CONNECTION_FORCED - ${reason}...`);
  } finally {
    client.kill();
  }
});

check("names of dots", async ({ open, api }) => {
  const page = await open();
  for (const name of [".", ".."]) {
    await visit(page, "queues");
    await button(page, "Add queue").click();
    await page.getByLabel("Name", { exact: true }).fill(name);
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name, exact: true }).waitFor();
    await page.getByText(`${name} is empty.`).waitFor();
    await confirm(page, button(page, "Delete"), `Delete ${name}`);
    await page.waitForURL(/#\/queues$/);
    assert.ok(!(await api("GET", "queues")).some((queue) => queue.name === name));
  }
});

check("no form and no field was left out", () => {
  const forms = {};
  const labels = [];
  for (const file of readdirSync(`${root}/ui`, { recursive: true }).filter((name) => name.endsWith(".jsx"))) {
    const source = readFileSync(`${root}/ui/${file}`, "utf8");
    const count = source.match(/<(form|Dialog|RequestForm|EditableList|Definitions)[\s>]/g)?.length;
    if (count && !FORM_PARTS.includes(file)) forms[file] = count;
    // Fields that only a choice brings into a form are found here.
    const fields = source.match(/<(Entry|Field|NameField) [^]*?\/>/g)?.filter((field) => !field.includes("choices=")) ?? [];
    labels.push(...fields.flatMap((field) => field.match(/ title=\{t\("([^"]+)"/)?.[1] ?? []));
  }
  assert.deepEqual(forms, Object.fromEntries(Object.entries(FORMS).map(([file, names]) => [file, names.length])));
  assert.deepEqual(Object.values(FORMS).flat().filter((name) => !filled.forms.has(name)), []);
  assert.deepEqual(labels.filter((label) => !filled.labels.has(label)), []);
});

await main();
