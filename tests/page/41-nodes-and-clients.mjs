#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 180
// The page of a node, churn, clients of MQTT and of the stream protocol, and the header on a phone.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { check, main, picture, until } from "./lib.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const rowCount = (page, count) => page.waitForFunction((wanted) => document.querySelectorAll("main tbody tr").length === wanted, count);

async function connectByMqtt(port, clientId) {
  const text = (value) => [0, Buffer.byteLength(value), ...Buffer.from(value)];
  const body = [...text("MQTT"), 4, 0xc2, 0, 0, ...text(clientId), ...text("guest"), ...text("guest")];
  const socket = connect(port, "127.0.0.1");
  socket.on("error", () => {}); // the broker ends first
  socket.write(Buffer.from([0x10, body.length, ...body]));
  assert.deepEqual([...(await once(socket, "data"))[0]], [0x20, 2, 0, 0]);
}

check("a node and its churn", async ({ open, api }) => {
  for (const name of ["a", "b", "c", "c"]) await api("PUT", `queues/%2F/${name}`, { durable: true });
  await api("DELETE", "queues/%2F/a");
  const [{ name, db_dir: directory }] = await api("GET", "nodes");
  const page = await open();
  await page.goto("/");
  await page.getByText("Churn statistics").click();
  await page.getByText("In total: 3 created, 1 deleted, 4 declared").waitFor();
  await page.getByRole("link", { name }).click();
  await page.getByRole("heading", { name, level: 1 }).waitFor();
  await page.getByText(directory, { exact: true }).waitFor();
  await page.getByText("In total: 3 created, 1 deleted, 4 declared").waitFor();
  await page.getByRole("img", { name: /^Memory\. Now: Memory [\d.]+ [kMG]B( \(.*\))?$/ }).waitFor();
  await picture(page, "node");
  await page.goto("/#/nodes/rabbit%40elsewhere");
  await page.getByText("The cluster has no node with this name.").waitFor();
});

check("MQTT client ids and stream connections", async ({ open, ownBroker, atEnd }) => {
  const broker = await ownBroker("mqtt.listeners.tcp.default = 127.0.0.1:0\nstream.listeners.tcp.default = 127.0.0.1:0", "rabbitmq_mqtt,rabbitmq_stream");
  const { listeners } = await broker.api("GET", "overview");
  const portOf = (name) => listeners.find(({ protocol }) => protocol === name).port;
  for (const id of ["boiler-7", "window-2"]) await connectByMqtt(portOf("mqtt"), id);
  const page = await open();
  await page.goto(`${broker.url}/#/connections`);
  await page.getByRole("link", { name: "window-2" }).waitFor();
  await page.getByRole("searchbox").fill("BOILER");
  await rowCount(page, 1);
  await page.getByRole("link", { name: "boiler-7" }).click();
  await page.getByRole("heading", { name: "boiler-7" }).waitFor();

  await page.goto(`${broker.url}/#/connections`);
  await button(page, "Stream connections").click();
  await page.getByText("No stream protocol client is connected.").waitFor();
  atEnd(broker.startClients("--stream", "journal", "--stream-port", String(portOf("stream")), "-x", "0", "-y", "1"));
  await until(async () => (await broker.api("GET", "stream/consumers")).length === 1, "the stream's consumer");
  const [{ connection_details: { name } }] = await broker.api("GET", "stream/consumers");
  await page.locator(`main tbody a[href$="${encodeURIComponent(name)}"]`).waitFor();
  assert.equal(await page.getByRole("link", { name: "boiler-7" }).count(), 0);
  await picture(page, "stream-connections");
  await page.goto(`${broker.url}/#/stream/connections/%2F/${encodeURIComponent(name)}`); // RabbitMQ's address
  await page.getByRole("link", { name: "journal" }).waitFor();
  await page.close(); // before its broker goes
});

check("virtual host and language on a phone", async ({ open, api }) => {
  const vhost = "a-virtual-host-whose-name-is-wider-than-a-phone-can-show";
  await api("PUT", `vhosts/${vhost}`, {});
  await api("PUT", `permissions/${vhost}/guest`, { configure: ".*", write: ".*", read: ".*" });
  for (const where of ["%2F/here", `${vhost}/there`]) await api("PUT", `queues/${where}`, { durable: true });
  const page = await open({ size: [360, 740] });
  await page.goto("/#/queues");
  await page.getByRole("link", { name: "here", exact: true }).waitFor();
  assert.match(await page.locator("td.vhost").first().evaluate((cell) => getComputedStyle(cell, "::before").content), /Virtual host/);
  assert.match(await page.locator("td.total").first().evaluate((cell) => getComputedStyle(cell, "::before").content), /Messages/);
  assert.equal(await page.locator(".spark:visible").count(), 0);
  await picture(page, "phone-queues");
  await page.getByRole("combobox", { name: "Virtual host" }).selectOption(vhost);
  await rowCount(page, 1);
  await button(page, "guest").click();
  await button(page, "한국어").click();
  await button(page, "로그아웃").waitFor();
  assert.ok(await page.locator("html").evaluate((html) => html.scrollWidth <= html.clientWidth), "the header is wider than the phone");
  await picture(page, "phone-menu");
});

await main();
