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
  direct: "Routes to queues whose binding key equals the routing key.",
  fanout: "Routes to every bound queue.",
  topic: "Routes to queues whose pattern matches the routing key: * matches one word, # zero or more.",
  headers: "Routes to queues whose binding matches the headers.",
  "x-consistent-hash": "Routes to one queue by a hash of the routing key. A binding key is the queue's weight: 1, 2, ...",
  "x-modulus-hash": "Routes to one queue by a hash of the routing key.",
  "x-random": "Routes to one queue at random.",
  "x-local-random": "Routes to a random queue on the publisher's node.",
  "x-jms-topic": "Routes to queues whose JMS selector matches the headers.",
  "x-message-deduplication": "Routes to every bound queue, and drops messages that repeat an x-deduplication-header.",
  "x-lvc": "Routes like a direct exchange. A new binding also gets the last message with its key.",
  "x-recent-history": "Routes to every bound queue. A newly bound queue also gets the most recent messages.",
  "x-delayed-message": "Holds each message for x-delay milliseconds, then routes it like another exchange type.",
};

const HASH = { "hash-header": { hint: "header to hash instead of the routing key" }, "hash-property": { kind: ["message_id", "correlation_id", "timestamp"] } };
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
  "alternate-exchange": { hint: "for unroutable messages" },
});

const sources = () => ({ vhosts: "vhosts?columns=name", overview: "overview?columns=exchange_types" });

function Fields({ vhosts, types }, { form }) {
  const { type } = form.state.values;
  return (
    <div class="form">
      <Entry name="name" title={t("Name")} width="t" />
      <Entry name="vhost" title={t("Virtual host")} width="t" choices={vhosts.map((one) => one.name)} />
      <Entry name="type" title={t("Type")} width="t" choices={types} onInput={(one) => form.change("type", one, { settings: FIRST[one] || [] })} />
      <p class="hint">{t(WHAT[type] || "")}</p>
      <div class="checks">
        <Tick name="isDurable" title={t("Durable: survives a broker restart")} />
        <Tick name="isAutoDelete" title={t("Auto-delete: deleted when its last binding is removed")} />
        <Tick name="isInternal" title={t("Internal: clients cannot publish to it directly")} />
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
    <RequestForm kind="form-inline" button={t("Add exchange")} needs={{ name: t("Enter a name") }} check={(values) => tooLong(values, "name")} blamed="name"
      start={{ name: "", vhost: firstVhost(vhosts), type: "direct", isDurable: true, isAutoDelete: false, isInternal: false, settings: [] }}
      send={send} onDone={({ vhost, name }) => go(exchangeLink(vhost, name))} onCancel={onClose}>
      <Fields vhosts={vhosts} types={types} />
    </RequestForm>
  );
}, { period: 60000 });
