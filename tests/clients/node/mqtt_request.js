// SPDX-License-Identifier: Apache-2.0
// Request and response with MQTT.js: the service connects to the first URL, the caller to the second (tests/mqtt).
const mqtt = require("mqtt");

async function main() {
  const urls = process.argv.slice(2);
  const [service, caller] = await Promise.all(urls.map((url) => mqtt.connectAsync(url, { protocolVersion: 5 })));
  service.on("message", (_, body, { properties: { responseTopic, correlationData } }) =>
    service.publish(responseTopic, body.toString().toUpperCase(), { qos: 2, properties: { correlationData } }),
  );
  await service.subscribeAsync("$share/workers/upper", { qos: 1 });
  await caller.subscribeAsync("answers", { qos: 2 });
  const answered = new Promise((resolve) => caller.on("message", (_, __, packet) => resolve(packet)));
  const properties = { responseTopic: "answers", correlationData: Buffer.from("42") };
  await caller.publishAsync("upper", "hello", { qos: 1, properties });
  const answer = await answered;
  console.log(`${answer.payload} ${answer.properties.correlationData} ${answer.qos}`);
  await Promise.all([service.endAsync(), caller.endAsync()]);
}

main();
