// SPDX-License-Identifier: Apache-2.0
// What the page's tests share: a broker of their own, a browser, checks one after the other.
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";

const here = import.meta.dirname ?? path.dirname(new URL(import.meta.url).pathname);
const installed = spawnSync(path.join(here, "install"), { stdio: "inherit" }).status;
if (installed !== 0) process.exit(installed ?? 1); // The status 77 skips the test.
const { chromium } = await import("playwright-core");

export const root = path.join(here, "..", "..");
const pictures = path.join(root, "build", "page"); // look at them after a change
export const patience = 1000 * Number(process.env.TOKKI_TEST_PATIENCE || 15);

// ---- the broker ----

// `conf` has lines of rabbitmq.conf, and `plugins` names some between commas.
export async function startBroker(conf = "", plugins = "", { variables = {}, httpPort = 0 } = {}) {
  const data = mkdtempSync(path.join(tmpdir(), "tokki-page-"));
  writeFileSync(path.join(data, "rabbitmq.conf"), conf + "\n");
  const child = spawn(process.env.TOKKI_BIN, ["--config", path.join(data, "rabbitmq.conf"), "--data-dir", data, "--address", "127.0.0.1", "--port", "0", "--management-port", String(httpPort), "--metrics-port", "0", "--log", path.join(data, "log")],
    { stdio: ["ignore", "pipe", "inherit"], env: { ...process.env, ...variables, ...(plugins && { RABBITMQ_ENABLED_PLUGINS: `rabbitmq_management,${plugins}` }) } });
  let url = null;
  let amqp = null;
  for await (const line of createInterface({ input: child.stdout })) {
    url = (line.match(/management +(\S+)/) || [])[1] || url;
    amqp = (line.match(/AMQP 1\.0 on (\S+)/) || [])[1] || amqp;
    if (url && line.includes("memory limit")) break;
  }
  child.stdout.resume();
  if (!url) throw new Error("the broker did not start");
  const stop = async () => {
    if (child.killed) return;
    const ended = new Promise((resolve) => { child.on("exit", resolve); });
    child.kill();
    const code = await ended;
    rmSync(data, { recursive: true, force: true });
    if (code !== 0) throw new Error(`the broker ended with ${code}`);
  };
  return { url, amqp: `amqp://${amqp}`, stop, api: client(url), log: () => readFileSync(path.join(data, "log"), "utf8") };
}

// The first handshake derives a key, and can time out while the browser starts on a busy machine.
function join(ctl, name) {
  for (const command of ["await_startup", "stop_app"]) ctl(command);
  try {
    ctl("join_cluster", name);
  } catch (error) {
    if (!/timed out/.test(error.message)) throw error;
    ctl("join_cluster", name);
  }
  ctl("start_app");
}

// Three nodes, each with its `name`, and `ctl(...)` for rabbitmqctl. `atEnd` is that of the check.
export async function startCluster(atEnd) {
  const nodes = [];
  for (const letter of "abc") {
    const name = `${letter}${process.pid}@localhost`;
    // A node that joins opens its ports again, so they must not be chosen by the system.
    const variables = { RABBITMQ_NODENAME: name, RABBITMQ_DIST_PORT: await freePort() };
    const node = await startBroker("tokkimq.shards = 2", "", { variables, httpPort: await freePort() });
    const ctl = (...words) => execFileSync(path.join(path.dirname(process.env.TOKKI_BIN), "rabbitmqctl"), ["-n", name, ...words]);
    atEnd(node.stop);
    if (nodes.length) join(ctl, nodes[0].name);
    nodes.push({ ...node, name, ctl });
  }
  return nodes;
}

const freePort = () => new Promise((resolve) => {
  const server = createServer().listen(0, () => {
    const { port } = server.address();
    server.close(() => resolve(port));
  });
});

// A publisher and a consumer, with options of tokki-perf. Returns what ends them.
function startClients(url, ...options) {
  const child = spawn(path.join(path.dirname(process.env.TOKKI_BIN), "tokki-perf"), ["--uri", url, ...options], { stdio: "ignore" });
  return () => new Promise((resolve) => {
    child.on("exit", resolve);
    child.kill();
  });
}

// api("PUT", "queues/%2F/a", {...}) -> the answer's JSON
const client = (url) => async (method, where, body) => {
  const answer = await fetch(`${url}/api/${where}`, {
    method, headers: { Authorization: "Basic " + btoa("guest:guest") }, body: body === undefined ? undefined : JSON.stringify(body),
  });
  if (!answer.ok) throw new Error(`${method} ${where}: ${answer.status} ${await answer.text()}`);
  const text = await answer.text();
  return text ? JSON.parse(text) : null;
};

export const publish = (api, queue, payload = "hello", properties = {}) =>
  api("POST", "exchanges/%2F/amq.default/publish", { routing_key: queue, payload, payload_encoding: "string", properties });

// Waits until `condition()` gives something true, and returns that.
export async function until(condition, what, ms = patience) {
  const deadline = Date.now() + ms;
  for (;;) {
    const value = await condition();
    if (value) return value;
    if (Date.now() > deadline) throw new Error(`waited in vain for ${what}`);
    await new Promise((resolve) => { setTimeout(resolve, 50); });
  }
}

// Waits until the queue has so many messages.
export async function waitForMessages(api, queue, count) {
  const deadline = Date.now() + patience;
  for (;;) {
    const { messages } = await api("GET", `queues/%2F/${queue}`);
    if (messages === count) return;
    if (Date.now() > deadline) throw new Error(`${queue} has ${messages} messages, not ${count}`);
    await new Promise((resolve) => { setTimeout(resolve, 20); });
  }
}

// ---- the browser ----

/* A page that fails its check when a script fails, or something is logged as an error or refused by the browser.
 * options: {theme: "dark", size: [390, 844], locale: "ko-KR", user: ["name", "password"] or null, beside: a page whose next tab it is} */
export async function openPage(browser, url, { theme = "light", size = [1440, 900], locale = "en-US", beside = null, user = beside ? null : ["guest", "guest"] } = {}) {
  const context = beside?.context() ?? await browser.newContext({ viewport: { width: size[0], height: size[1] }, colorScheme: theme, locale, baseURL: url });
  const page = await context.newPage();
  page.setDefaultTimeout(patience);
  page.complaints = [];
  page.on("pageerror", (error) => page.complaints.push(error.stack));
  // `mayLog`: browsers log each refused request as an error.
  page.on("console", (message) => { if (message.type() === "error" && !(page.mayLog && page.mayLog.test(message.text()))) page.complaints.push(message.text()); });
  if (user) await page.addInitScript((secret) => sessionStorage.setItem("authorization", "Basic " + btoa(secret)), user.join(":"));
  return page;
}

// Dangerous buttons name the loss at the first click and act at the second, which must not come at once.
export async function confirm(page, danger, loss) {
  await danger.click();
  const armed = page.getByRole("button", { name: loss });
  await armed.waitFor();
  await page.waitForTimeout(350);
  await armed.click();
}

export async function picture(page, name, { fullPage = true } = {}) {
  mkdirSync(pictures, { recursive: true });
  await page.screenshot({ path: path.join(pictures, `${name}.png`), fullPage });
}

// ---- checks ----

const checks = [];
export const check = (name, work) => checks.push([name, work]);

// Runs all checks, or those whose name has a word of the command line.
export async function main() {
  const words = process.argv.slice(2);
  const wanted = checks.filter(([name]) => !words.length || words.some((word) => name.includes(word)));
  const broker = await startBroker();
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM || "/usr/bin/chromium" });
  let failed = 0;
  for (const [name, work] of wanted) {
    const pages = [];
    const ends = [];
    const open = async (options) => {
      pages.push(await openPage(browser, broker.url, options));
      return pages[pages.length - 1];
    };
    const atEnd = (end) => ends.push(end);
    const ownBroker = async (...settings) => {
      const own = await startBroker(...settings);
      atEnd(own.stop);
      return { ...own, startClients: (...options) => startClients(own.amqp, ...options) };
    };
    try {
      await work({ open, atEnd, ownBroker, api: broker.api, url: broker.url, amqp: broker.amqp, startClients: (...options) => ends.push(startClients(broker.amqp, ...options)) });
      for (const page of pages) if (page.complaints.length) throw new Error(page.complaints.join("\n"));
      console.log(`ok   ${name}`);
    } catch (error) {
      failed++;
      console.log(`FAIL ${name}: ${error.stack}`);
      for (const [i, page] of pages.entries()) await picture(page, `failed-${name.replace(/\W+/g, "-")}-${i}`).catch(() => {});
    }
    for (const end of ends.reverse()) await end(); // the next check must not see them
    for (const page of pages) await page.context().close();
  }
  await browser.close();
  await broker.stop();
  process.exit(failed || !wanted.length ? 1 : 0);
}
