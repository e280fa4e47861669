// SPDX-License-Identifier: Apache-2.0
// One message: where it came from, its properties, and its payload as JSON, text or bytes.
import { Component, h } from "preact";
import { bytes, time } from "../lib/format.js";
import { base64Of, bytesOf, hex, isJson, layOutJson } from "../lib/payload.js";
import { t } from "../lib/text.js";
import { Choice } from "./basics.jsx";

const Json = ({ text, label }) => (
  <pre tabIndex="0" aria-label={label}>{layOutJson(text).map(([piece, kind]) => (kind ? <span class={kind}>{piece}</span> : piece))}</pre>
);

const PLAIN_FORMS = { hex: (message) => hex(bytesOf(message)), base64: base64Of, text: (message) => new TextDecoder().decode(bytesOf(message)) };

const WORDS = { delivery_mode: (mode) => (mode === 2 ? t("persistent") : t("transient")), timestamp: (at) => time(at * 1000) };

function describeProperties(properties) {
  return Object.entries(properties)
    .filter(([name]) => name !== "headers")
    .map(([name, value]) => (WORDS[name] ? WORDS[name](value) : name === "content_type" ? value : `${name}: ${value}`))
    .join(", ");
}

const Headers = ({ headers }) => (
  <dd>{Object.entries(headers).map(([name, value]) => <div>{name}: {typeof value === "object" ? JSON.stringify(value) : String(value)}</div>)}</dd>
);

const DEATHS = [
  { reason: "rejected", title: "Rejected by a consumer of {queue} at {time}" },
  { reason: "expired", title: "Expired in {queue} at {time}" },
  { reason: "maxlen", title: "Dropped by the length limit of {queue} at {time}" },
  { reason: "delivery_limit", title: "Reached the delivery limit of {queue} at {time}" },
];

// Why and where a dead letter died.
function deathOf({ headers }) {
  const death = headers && Array.isArray(headers["x-death"]) && headers["x-death"][0];
  if (!death || !death.reason || !death.queue) return null; // a client may have written it
  const { title } = DEATHS.find(({ reason }) => reason === death.reason) || { title: "Dead-lettered from {queue} at {time}: {reason}" };
  return t(title, { reason: String(death.reason), queue: String(death.queue), time: time(death.time * 1000) });
}

export class Message extends Component {
  render({ message }, { as }) {
    const { properties } = message;
    const hasJson = isJson(message);
    const form = as && as !== "json" ? as : hasJson ? "json" : message.payload_encoding === "base64" ? "hex" : "text";
    const cut = message.payload_bytes > bytesOf(message).length;
    const death = deathOf(properties);
    return (
      <div class="msg">
        <div class="sec">
          <h3 class="name">{message.routing_key || t("(no routing key)")}</h3>
          <span class="quiet">{t("from exchange {name}", { name: message.exchange || t("(default)") })}</span>
          <div class="end">
            <Choice label={t("Show payload as")} value={form} onChange={(one) => this.setState({ as: one })}
              choices={[hasJson && ["json", "JSON"], ["text", t("Text")], ["hex", t("Hex")], ["base64", "Base64"]].filter(Boolean)} />
          </div>
        </div>
        <dl class="props">
          {death && [<dt>{t("Dead-lettered")}</dt>, <dd>{death}</dd>]}
          {message.redelivered && [<dt>{t("Redelivered")}</dt>, <dd>{t("yes")}</dd>]}
          <dt>{t("Properties")}</dt><dd>{describeProperties(properties) || t("none")}</dd>
          {properties.headers && [<dt>{t("Headers")}</dt>, <Headers headers={properties.headers} />]}
        </dl>
        {form === "json" ? <Json text={message.payload} label={t("Payload")} />
          : <pre tabIndex="0" aria-label={t("Payload")}>{PLAIN_FORMS[form](message)}</pre>}
        {cut && <p class="hint">{t("Truncated. The full payload is {size}.", { size: bytes(message.payload_bytes) })}</p>}
      </div>
    );
  }
}
