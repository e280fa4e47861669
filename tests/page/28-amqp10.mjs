#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// The page of a connection of AMQP 1.0 shows its links.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { check, main, picture } from "./lib.mjs";

const CLIENT = `import sys, proton.utils
c = proton.utils.BlockingConnection(sys.argv[1])
links = c.create_sender("orders", name="shop"), c.create_receiver("/queues/orders", name="worker" * 40)
print(flush=True)
sys.stdin.read()`;

check("links", async ({ open, api, amqp }) => {
  const page = await open();
  const client = spawn("/usr/bin/python3", ["-c", CLIENT, amqp], { stdio: ["pipe", "pipe", "inherit"] });
  try {
    await once(client.stdout, "data");
    const [{ name }] = await api("GET", "protocols/amqp10/connections");
    await page.goto(`/#/connections/${encodeURIComponent(name)}`);
    await page.getByRole("cell", { name: "shop" }).waitFor();
    await page.getByRole("cell", { name: "No credit" }).waitFor();
    assert.ok(await page.locator("html").evaluate((html) => html.scrollWidth <= html.clientWidth), "a long name widens the page");
    await picture(page, "connection-amqp10");
    await page.getByRole("link", { name: "/queues/orders" }).click();
    await page.getByRole("heading", { name: "orders" }).waitFor();
  } finally {
    client.kill();
  }
});

await main();
