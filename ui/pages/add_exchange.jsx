// SPDX-License-Identifier: Apache-2.0
// The form that declares an exchange: every type there is, and what it can be told.
import { h } from "preact";
import { create, path } from "../lib/api.js";
import { live } from "../lib/live.jsx";
import { go } from "../lib/route.js";
import { settingsObject } from "../lib/settings.js";
import { t } from "../lib/text.js";
import { exchangeLink } from "../parts/bindings.jsx";
import { Entry, firstVhost, RequestForm, SettingsEntry, Tick, tooLong } from "../parts/request_form.jsx";

const WHAT = {
  direct: "To queues whose binding has just this routing key.",
  fanout: "To all queues that are bound.",
  topic: "To queues whose binding fits the routing key: * is one word, # any number.",
  headers: "To queues whose binding fits the headers.",
  "x-consistent-hash": "To one queue: messages with the same routing key to the same one. A binding's key is its share: 1, 2, ...",
  "x-modulus-hash": "To one queue: messages with the same routing key to the same one.",
  "x-random": "To one queue, by chance.",
  "x-local-random": "To one queue of the node that the client is connected to, by chance.",
  "x-jms-topic": "To queues whose JMS selector fits the headers.",
  "x-message-deduplication": "To all queues, but not a second time: messages with the same x-deduplication-header.",
  "x-recent-history": "To all queues. A new one gets the last messages, too.",
  "x-delayed-message": "After the milliseconds of the header x-delay, as an exchange of another type.",
};

const HASH = { "hash-header": { hint: "header in place of the routing key" }, "hash-property": { kind: ["message_id", "correlation_id", "timestamp"] } };
const OWN = {
  "x-consistent-hash": HASH,
  "x-message-deduplication": {
    "x-cache-size": { kind: "number", hint: "messages" }, "x-cache-ttl": { kind: "number", hint: "milliseconds" }, "x-cache-persistence": { kind: ["memory", "disk"] },
  },
  "x-recent-history": { "x-recent-history-length": { kind: "number", hint: "messages" } },
};
// Without these it cannot be made.
const FIRST = { "x-message-deduplication": [["x-cache-size", "100000"]], "x-delayed-message": [["x-delayed-type", "direct"]] };

const DELAYED = "x-delayed-message";
const known = (type, types) => ({
  ...OWN[type],
  ...(type === DELAYED ? { "x-delayed-type": { kind: types.filter((one) => one !== DELAYED) } } : {}),
  "alternate-exchange": { hint: "for what no queue gets" },
});

const sources = () => ({ vhosts: "vhosts?columns=name", overview: "overview?columns=exchange_types" });

function Fields({ vhosts, types }, { form }) {
  const { type } = form.state.values;
  return (
    <div class="form">
      <Entry name="name" title={t("Name")} width="t" />
      <Entry name="vhost" title={t("Virtual host")} width="t" choices={vhosts.map((one) => one.name)} />
      <Entry name="type" title={t("Type")} width="t" choices={types} onInput={(one) => form.change("type", one, { settings: FIRST[one] || [] })} />
      <p class="hint">{t("Where its messages go:")} {t(WHAT[type] || "")}</p>
      <div class="checks">
        <Tick name="isDurable" title={t("Durable: it is there after a restart")} />
        <Tick name="isAutoDelete" title={t("Auto-delete: it goes with its last binding")} />
        <Tick name="isInternal" title={t("Internal: only other exchanges send to it")} />
      </div>
      <SettingsEntry name="settings" legend={t("Arguments")} known={known(type, types)} takesAny />
    </div>
  );
}

export const AddExchange = live(sources, ({ vhosts, overview, onClose }) => {
  const types = overview.exchange_types.map(({ name }) => name);
  const send = ({ name, vhost, type, isDurable, isAutoDelete, isInternal, settings }) => create(path`exchanges/${vhost}/${name}`, {
    type, durable: isDurable, auto_delete: isAutoDelete, internal: isInternal, arguments: settingsObject(known(type, types), settings),
  });
  return (
    <RequestForm kind="form-inline" button={t("Add exchange")} needs={{ name: t("Type a name") }} check={(values) => tooLong(values, "name")} blamed="name"
      start={{ name: "", vhost: firstVhost(vhosts), type: "direct", isDurable: true, isAutoDelete: false, isInternal: false, settings: [] }}
      send={send} onDone={({ vhost, name }) => go(exchangeLink(vhost, name))} onCancel={onClose}>
      <Fields vhosts={vhosts} types={types} />
    </RequestForm>
  );
}, { period: 60000 });
