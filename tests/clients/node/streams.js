// SPDX-License-Identifier: Apache-2.0
// What an application does with RabbitMQ's stream client; tests/streams/23-clients.py runs it with a port and a prefix.
const assert = require("node:assert/strict");
const { connect, Offset } = require("rabbitmq-stream-js-client");

const [port, prefix] = process.argv.slice(2);
const open = () => connect({ hostname: "127.0.0.1", port: Number(port), username: "guest", password: "guest", vhost: "/" });
const numbers = (count) => Array.from({ length: count }, (_, i) => String(i));
const texts = (messages) => messages.map((message) => message.content.toString());
const GZIP = 1;

async function until(condition) {
  while (!(await condition())) await new Promise((resolve) => setTimeout(resolve, 10));
}

async function read(client, count, options) {
  const messages = [];
  const consumer = await client.declareConsumer({ offset: Offset.first(), ...options }, (message) => { messages.push(message); });
  await until(() => messages.length >= count);
  return { messages, consumer };
}

const checks = {
  async offsets(client, stream) {
    const publisher = await client.declarePublisher({ stream });
    let confirmed = 0;
    publisher.on("publish_confirm", (error, ids) => { assert.ok(!error); confirmed += ids.length; });
    for (const text of numbers(500)) await publisher.send(Buffer.from(text), { applicationProperties: { text } });
    await until(() => confirmed === 500);
    const { messages, consumer } = await read(client, 400, { stream, offset: Offset.offset(100n), consumerRef: "reader" });
    assert.deepEqual(texts(messages), numbers(500).slice(100));
    assert.deepEqual([messages[0].offset, messages[0].applicationProperties], [100n, { text: "100" }]);
    await consumer.storeOffset(499n);
    await until(async () => (await consumer.queryOffset().catch(() => null)) === 499n);
  },

  async duplicates(client, stream) {
    const publisher = await client.declarePublisher({ stream, publisherRef: "writer" });
    for (const id of [1n, 2n, 2n, 1n, 3n]) await publisher.send(Buffer.from(String(id)), { publishingId: id });
    assert.deepEqual(texts((await read(client, 3, { stream })).messages), ["1", "2", "3"]);
    assert.equal(await publisher.getLastPublishingId(), 3n);
  },

  async compression(client, stream) {
    const publisher = await client.declarePublisher({ stream });
    await publisher.sendSubEntries(numbers(20).map((text) => ({ content: Buffer.from(text) })), GZIP);
    assert.deepEqual(texts((await read(client, 20, { stream })).messages), numbers(20));
  },

  async filters(client, stream) {
    const colour = (message) => message.content.toString();
    const publisher = await client.declarePublisher({ stream }, colour);
    for (const text of ["red", "blue", "red"]) await publisher.send(Buffer.from(text));
    const filter = { values: ["red"], postFilterFunc: (message) => colour(message) === "red", matchUnfiltered: false };
    assert.deepEqual(texts((await read(client, 2, { stream, filter })).messages), ["red", "red"]);
  },

  async superStream(client, stream) {
    const superStream = `${stream}-all`;
    const seen = new Set();
    await client.createSuperStream({ streamName: superStream });
    const publisher = await client.declareSuperStreamPublisher({ superStream }, (content) => content.toString());
    for (const text of numbers(30)) await publisher.send(Buffer.from(text), {});
    await client.declareSuperStreamConsumer({ superStream, offset: Offset.first() }, (message) => { seen.add(message.content.toString()); });
    await until(() => seen.size === 30);
  },
};

(async () => {
  for (const [name, check] of Object.entries(checks)) {
    console.log(name);
    const client = await open();
    await client.createStream({ stream: `${prefix}-${name}`, arguments: { "max-length-bytes": 1e9 } });
    await check(client, `${prefix}-${name}`);
    await client.close();
  }
  process.exit(0);
})();
