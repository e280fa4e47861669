#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 240
// What makes the page pleasant: names that can be read, keys, mistakes told where they are, and nothing offered that is refused.
import { check, main, patience, publish, waitForMessages } from "./lib.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const hasFocus = (page, text) => page.waitForFunction((wanted) => document.activeElement.textContent === wanted, text);

// A user with his name as password; permissions: {"/": [configure, write, read]}
async function addUser(api, name, permissions = {}) {
  await api("PUT", `users/${name}`, { password: name, tags: "management" });
  for (const [vhost, [configure, write, read]] of Object.entries(permissions)) await api("PUT", `permissions/${encodeURIComponent(vhost)}/${name}`, { configure, write, read });
}

check("names of queues have room at every width", async ({ open, api }) => {
  const name = "payments.europe.settlement.reconciliation.partner-bank.retry.1";
  await api("PUT", `queues/%2F/${name}`, {});
  for (const width of [1920, 1440, 1280, 1261, 1200, 1181, 1000, 800]) {
    const page = await open({ size: [width, 700] });
    await page.goto("/#/queues");
    const link = page.getByRole("link", { name, exact: true });
    await link.waitFor();
    await page.locator(".tools").waitFor(); // the head of the page asks for itself
    const sizes = await page.evaluate(() => {
      const menu = document.querySelector(".tools").getBoundingClientRect();
      const tab = document.querySelector(".tabs a:last-child").getBoundingClientRect();
      return { name: document.querySelector("td.name").clientWidth, isCovered: tab.bottom > menu.top && tab.top < menu.bottom && tab.right > menu.left, wide: document.documentElement.scrollWidth - innerWidth };
    });
    if (sizes.name < 240 || sizes.isCovered || sizes.wide > 0) throw new Error(`${width}: ${JSON.stringify(sizes)}`);
    if (!(await link.evaluate((a) => a.lastChild.getBoundingClientRect ? true : a.textContent.endsWith("retry.1")))) throw new Error("its end is not there");
  }
});

check("keys: the filter, rows, an object, groups of tabs", async ({ open, api }) => {
  for (const name of ["alpha", "beta"]) await api("PUT", `queues/%2F/${name}`, {});
  const page = await open();
  await page.goto("/#/queues?sort=name&up=1");
  await page.getByRole("link", { name: "alpha" }).waitFor();
  await page.keyboard.press("/");
  await page.keyboard.type("zzz");
  await page.getByText("No queue name contains “zzz”.").waitFor();
  await button(page, "Clear filter").click();
  await page.getByRole("link", { name: "alpha" }).focus();
  await page.keyboard.press("ArrowDown");
  await hasFocus(page, "beta");
  await page.keyboard.press("Enter");
  await page.waitForFunction(() => document.activeElement.matches("h1") && document.activeElement.textContent === "beta");
  await button(page, "Diagram").focus();
  await page.keyboard.press("ArrowRight");
  await hasFocus(page, "Table");
});

check("messages move to a queue that is there", async ({ open, api }) => {
  for (const name of ["from", "refund.sync"]) await api("PUT", `queues/%2F/${name}`, {});
  for (let i = 0; i < 3; i++) await publish(api, "from", `m${i}`);
  const page = await open();
  page.mayLog = /404/;
  await page.goto("/#/queues/%2F/from");
  await page.getByRole("checkbox", { name: "Select message 0" }).check();
  await page.getByRole("checkbox", { name: "Select message 1" }).check();
  await button(page, "Move").click();
  await page.keyboard.type("refund.snc");
  await page.keyboard.press("Enter");
  await page.getByText("There is no queue refund.snc in this virtual host.").waitFor();
  const field = page.getByLabel("Move to queue");
  if ((await field.inputValue()) !== "refund.snc") throw new Error("what was typed has gone");
  await field.fill("refund");
  await page.waitForFunction(() => [...document.activeElement.list.options].some(({ value }) => value === "refund.sync"));
  await field.fill("refund.sync");
  await page.keyboard.press("Enter");
  await page.getByText("Moved 2 messages to refund.sync").waitFor();
  await waitForMessages(api, "refund.sync", 2);
});

check("what a consumer has cannot be chosen", async ({ open, api, startClients }) => {
  startClients("--queue", "taken", "--rate", "50", "--multi-ack-every", "1000000"); // it never acknowledges
  const page = await open();
  page.mayLog = /404/; // the queue is not there yet
  await page.goto("/#/queues/%2F/taken");
  await page.getByRole("table").filter({ hasText: "Via exchange" }).getByRole("link").first().waitFor({ timeout: Math.max(40000, patience) }); // who publishes: samples come every 5 s
  await button(page, "Refresh").click(); // nothing is ready, so it shows these
  await page.getByText("unacked", { exact: true }).first().waitFor();
  const rows = await page.locator(".msgs tbody tr").evaluateAll((all) => all.map((row) => [/unacked/.test(row.textContent), Boolean(row.querySelector("input"))]));
  if (rows.some(([isTaken, hasBox]) => isTaken === hasBox)) throw new Error(JSON.stringify(rows));
});

check("a user who may only read is offered nothing else, and told why", async ({ open, api }) => {
  await api("PUT", "queues/%2F/orders", {});
  await publish(api, "orders");
  await addUser(api, "reader", { "/": ["", "", ".*"] });
  const page = await open({ user: ["reader", "reader"] });
  await page.goto("/#/queues/%2F/orders");
  await page.getByText("Your permissions do not allow: Publish message, Move, Copy, Delete.").waitFor();
  if (await button(page, "Delete").first().isEnabled()) throw new Error("Delete");
  if (await button(page, "Purge").isDisabled()) throw new Error("Purge needs no more than reading");
  await page.goto("/#/queues");
  await page.getByText("You do not have permission to add any.").waitFor();
  await page.goto("/#/");
  await page.getByText("Your connections").waitFor();
});

check("a user without a virtual host is told so", async ({ open, api }) => {
  await addUser(api, "nobody");
  const page = await open({ user: ["nobody", "nobody"] });
  await page.goto("/");
  await page.getByRole("heading", { name: "You do not have access to any virtual host." }).waitFor();
});

check("an object that is not there", async ({ open }) => {
  const page = await open();
  page.mayLog = /404/;
  await page.goto("/#/queues/%2F/nope");
  await page.getByText("There is no queue nope in virtual host /.").waitFor();
  await page.goto("/#/users/nobody-at-all");
  await page.getByText("There is no user nobody-at-all.").waitFor();
});

await main();
