#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 240
// Every view opens: dark and light, on a phone and a wide screen, in both languages, and a screen reader can use it.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { check, main, picture, publish, root } from "./lib.mjs";

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
// The table of addresses, without its components.
const table = readFileSync(`${root}/ui/pages/views.js`, "utf8");
const rows = [...table.matchAll(/\{ path: "([^"]*)"(?:, names: (\d))?/g)].map(([, path, names]) => ({ path, names: Number(names || 0) }));

// One object for each view that shows one; [null]: there is none.
async function fill(api) {
  await api("PUT", "queues/%2F/orders", { durable: true });
  await api("PUT", "policies/%2F/limits", { pattern: "^orders", definition: { "max-length": 5000 }, "apply-to": "queues" });
  await api("POST", "bindings/%2F/e/amq.topic/q/orders", { routing_key: "order.*" });
  for (let i = 0; i < 20; i++) await publish(api, "orders", JSON.stringify({ order: i, customer: `c-${i}` }), { content_type: "application/json" });
  const first = async (list) => {
    for (;;) { // the clients have just started
      const [row] = await api("GET", list);
      if (row) return [row.name];
    }
  };
  return {
    queues: ["/", "orders"], exchanges: ["/", "amq.topic"], users: ["guest"], vhosts: ["/"], policies: ["/", "limits"], "operator-policies": [null],
    "dynamic-shovels": [null], "federation-upstreams": [null],
    stream: ["connections"],
    nodes: await first("nodes"), connections: await first("connections"), channels: await first("channels"),
  };
}

const looks = [
  { name: "light", size: [1440, 900] },
  { name: "phone-dark", size: [390, 844], theme: "dark" },
  { name: "wide-ko", size: [1920, 1080], locale: "ko-KR" },
];

// What automatic rules find: names, roles, contrast, order of headings.
async function checkAccess(page, where) {
  await page.evaluate(axe);
  const { violations } = await page.evaluate(() => window.axe.run());
  const found = violations.map(({ id, help, nodes }) => `${id}: ${help}: ${nodes.slice(0, 3).map(({ html }) => html.slice(0, 200)).join(" | ")}`);
  if (found.length) throw new Error(`${where}:\n${found.join("\n")}`);
}

check("first run", async ({ open }) => {
  const page = await open();
  await page.goto("/");
  await page.waitForSelector("text=Send your first message");
  await picture(page, "first-run-light");
  await checkAccess(page, "first run");
});

check("a view whose data are late stays readable", async ({ open }) => {
  const page = await open();
  await page.clock.install();
  await page.goto("/#/exchanges/%2F/amq.topic");
  await page.waitForSelector("main h1");
  await page.route("**/api/exchanges/**", () => {});
  await page.clock.runFor(8000);
  await page.waitForSelector(".stale h1");
  await picture(page, "stale-light");
  await checkAccess(page, "late data");
});

for (const { name: look, ...options } of looks) {
  check(`all views, ${look}`, async ({ open, api, startClients }) => {
    startClients("--queue", "live", "--rate", "100");
    const names = await fill(api);
    const page = await open(options);
    for (const { path, names: count } of rows) {
      if ((count && names[path][0] === null) || (path === "stream" && count > 1)) continue; // 41-nodes-and-clients.mjs has a stream client
      const where = [path, ...(count ? names[path].slice(0, count) : [])].map(encodeURIComponent).join("/");
      await page.goto(`/#/${where}`);
      // The address changes before the view does, and the old view has a heading, too.
      await page.evaluate(() => new Promise((resolve) => { requestAnimationFrame(() => setTimeout(resolve)); }));
      await page.waitForSelector("main h1, main h2");
      await page.waitForFunction(() => !document.querySelector("main [aria-busy]"));
      await picture(page, `${path || "overview"}${count ? "-one" : ""}-${look}`);
      await checkAccess(page, `#/${where}`);
    }
  });
}

await main();
