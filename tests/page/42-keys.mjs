#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 240
// Each form that a button opens takes the focus, closes on Esc and gives the focus back. So does a menu.
import assert from "node:assert/strict";
import { check, main, publish, until } from "./lib.mjs";

const control = (page, name) => page.getByRole("button", { name, exact: true }).or(page.getByRole("link", { name, exact: true })).first();
const hasFocus = (locator) => locator.evaluate((element) => element === document.activeElement);

check("dialogs", async ({ open, api, startClients }) => {
  startClients("--queue", "live", "--rate", "1");
  await api("PUT", "queues/%2F/orders", { durable: true });
  await api("PUT", "policies/%2F/short", { pattern: "^none$", definition: { "max-length": 5 } });
  await api("PUT", "parameters/federation-upstream/%2F/far", { value: { uri: "amqp://" } });
  await api("PUT", "vhosts/spare", {});
  await api("DELETE", "permissions/spare/guest"); // so that one can be added
  await publish(api, "orders");
  await until(async () => (await api("GET", "connections")).length > 0, "a connection");
  const [{ name: connection }] = await api("GET", "connections");
  const openers = {
    queues: ["Add queue"],
    "queues/%2F/orders": ["Publish message", "Add binding", "Get messages", "Move all", "Copy all", "Rewind", "Fork", "Extend ack timeout", "Limit publishers"],
    exchanges: ["Add exchange"],
    "exchanges/%2F/amq.topic": ["Add binding"],
    [`connections/${encodeURIComponent(connection)}`]: ["Close connection"],
    users: ["Add user"],
    "users/guest": ["Edit permissions for guest in /", "Add permission", "Add topic permission"],
    vhosts: ["Add virtual host"],
    policies: ["Add policy", "short", "Add operator policy"],
    shovels: ["Add shovel"],
    traces: ["Start a trace"],
    federation: ["Add upstream", "Edit far"],
    limits: ["Limit a virtual host", "Limit a user"],
    parameters: ["Add parameter", "Add global parameter"],
    biographies: ["Start a trace"],
  };
  const page = await open();
  for (const [view, names] of Object.entries(openers)) {
    await page.goto(`/#/${view}`);
    for (const name of names) {
      await control(page, name).press("Enter");
      const form = await page.waitForSelector("main form:focus-within");
      if (name === "Add queue") await page.evaluate(() => document.activeElement.blur()); // as after a click beside it
      await page.keyboard.press("Escape");
      await form.waitForElementState("hidden");
      await until(() => hasFocus(control(page, name)), `the focus on "${name}"`);
    }
  }
});

check("menus", async ({ open }) => {
  const page = await open();
  await page.goto("/#/exchanges");
  await control(page, "Add exchange").press("Enter");
  await page.waitForSelector("main form:focus-within"); // A form that took the focus later would close the menu.
  await control(page, "Columns").press("Enter");
  await page.waitForSelector(".menu:focus-within");
  await page.keyboard.press("Escape");
  await page.waitForSelector(".menu", { state: "detached" });
  assert.ok(await hasFocus(control(page, "Columns")));
  assert.equal(await page.locator("main form").count(), 1, "Esc has closed the form, too");
});

await main();
