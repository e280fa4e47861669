// SPDX-License-Identifier: Apache-2.0
// The form that declares a queue, a stream or a super stream.
import { h } from "preact";
import { create, path } from "../lib/api.js";
import { argumentsOfType } from "../lib/queue_arguments.js";
import { go, link } from "../lib/route.js";
import { settingsObject } from "../lib/settings.js";
import { t } from "../lib/text.js";
import { Entry, firstVhost, RequestForm, SettingsEntry, Tick, tooLong } from "../parts/request_form.jsx";

const SUPER = "super stream";
const TYPES = ["classic", "quorum", "stream", SUPER];

const knownOf = (type) => argumentsOfType(type === SUPER ? "stream" : type);

// The type is always sent: without it the virtual host's default would decide. Only classic queues can be transient.
const declareQueue = ({ name, vhost, type, isDurable, isAutoDelete, settings }) => create(path`queues/${vhost}/${name}`, {
  ...(type === "classic" ? { durable: isDurable, auto_delete: isAutoDelete } : { durable: true }),
  arguments: { ...settingsObject(knownOf(type), settings), "x-queue-type": type },
});

const declareSuperStream = ({ name, vhost, partitions, settings }) => create(path`stream/super-streams/${vhost}/${name}`, {
  [/^\d+$/.test(partitions.trim()) ? "partitions" : "binding-keys"]: partitions.trim(),
  arguments: settingsObject(knownOf(SUPER), settings),
});

function check(values) {
  const row = values.settings.findIndex(([key]) => key === "x-queue-type");
  return {
    ...tooLong(values, "name"),
    ...(row >= 0 && { settings: { row, text: t("Choose the type in the field above") } }),
    ...(values.type === SUPER && !values.partitions.trim() && { partitions: t("Enter a number") }),
  };
}

const defaultType = (vhosts, name) => TYPES.find((type) => type === vhosts.find((vhost) => vhost.name === name)?.default_queue_type) || "classic";

function Fields({ vhosts }, { form }) {
  const { type, settings, isTypeChosen } = form.state.values;
  // An argument that the new type does not know goes.
  const withType = (one) => ({ type: one, settings: settings.filter(([key, , typed]) => typed || knownOf(one)[key]) });
  return (
    <div class="form">
      <Entry name="name" title={t("Name")} width="t" />
      <Entry name="vhost" title={t("Virtual host")} width="t" choices={vhosts.map(({ name }) => name)}
        onInput={(name) => form.change("vhost", name, !isTypeChosen && withType(defaultType(vhosts, name)))} />
      <Entry name="type" title={t("Type")} width="t" choices={TYPES} onInput={(one) => form.change("isTypeChosen", true, withType(one))} />
      {type === SUPER && <Entry name="partitions" title={t("Partitions")} hint={t("A number, or comma-separated binding keys.")} />}
      {type === "classic" && (
        <div class="checks">
          <Tick name="isDurable" title={t("Durable: survives a broker restart")} />
          <Tick name="isAutoDelete" title={t("Auto-delete: deleted when its last consumer leaves")} />
        </div>
      )}
      <SettingsEntry name="settings" legend={t("Arguments")} known={knownOf(type)} takesAny />
    </div>
  );
}

export function AddQueue({ vhosts, onClose }) {
  const vhost = firstVhost(vhosts);
  return (
    <RequestForm kind="form-inline" button={t("Add queue")} needs={{ name: t("Enter a name") }} check={check} blamed="name" onCancel={onClose}
      start={{ name: "", vhost, type: defaultType(vhosts, vhost), isDurable: true, isAutoDelete: false, partitions: "3", settings: [] }}
      send={(values) => (values.type === SUPER ? declareSuperStream : declareQueue)(values)}
      onDone={(values) => go(link(values.type === SUPER ? "exchanges" : "queues", values.vhost, values.name))}>
      <Fields vhosts={vhosts} />
    </RequestForm>
  );
}
