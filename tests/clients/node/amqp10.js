// SPDX-License-Identifier: Apache-2.0
// rhea declares a quorum queue by the management node, then sends and receives more than any window holds.
const assert = require("assert");
const { once } = require("events");
const rhea = require("rhea");

const [host, port, name] = process.argv.slice(2);
const address = `/queues/${name}`;
const COUNT = 6000;

async function management(connection) {
  const pair = { name: "pair", snd_settle_mode: 1, rcv_settle_mode: 0, properties: { paired: true } };
  const ends = { source: { address: "/management" }, target: { address: "/management" } };
  const requests = connection.open_sender({ ...pair, ...ends });
  await once(requests, "sendable");
  const responses = connection.open_receiver({ ...pair, ...ends });
  await once(responses, "receiver_open");
  return async (subject, to, body = null) => {
    requests.send({ message_id: rhea.generate_uuid(), reply_to: "$me", subject, to, body });
    return (await once(responses, "message"))[0].message;
  };
}

async function main() {
  const connection = rhea.connect({ host, port, username: "guest", password: "guest", reconnect: false });
  const request = await management(connection);
  assert.equal((await request("PUT", address, { arguments: { "x-queue-type": "quorum" } })).body.type, "quorum");

  let [sent, accepted, received] = [0, 0, 0];
  const sender = connection.open_sender(address);
  sender.on("sendable", () => {
    while (sent < COUNT && sender.sendable()) sender.send({ durable: true, body: { number: sent++ } });
  });
  await new Promise((done) => sender.on("accepted", () => ++accepted === COUNT && done()));
  const receiver = connection.open_receiver(address);
  await new Promise((done) => receiver.on("message", ({ message }) => {
    assert.equal(message.body.number, received);
    if (++received === COUNT) done();
  }));
  assert.equal((await request("GET", address)).body.message_count, 0);
  connection.close();
  await once(connection, "connection_close");
  process.exitCode = 0;
}

process.exitCode = 1;
main();
