// SPDX-License-Identifier: Apache-2.0
// The form that binds: a queue to an exchange, or something to an exchange.
import { h } from "preact";
import { path, post } from "../lib/api.js";
import { t } from "../lib/text.js";
import { NameField } from "./name_field.jsx";
import { Pairs, pairsObject } from "./pairs.jsx";
import { Entry, RequestForm, tooLong } from "./request_form.jsx";

// What the routing key of a binding means to an exchange of this type.
const KEY_HINTS = {
  topic: "* matches one word, # zero or more",
  fanout: "This exchange ignores the routing key.",
  headers: "This exchange routes by headers only.",
  "x-consistent-hash": "The queue's weight: 1, 2, ...",
};

function Fields({ kind, object }, { form }) {
  const { to, other, rows } = form.state.values;
  const isFrom = kind === "queue";
  return (
    <div class="form">
      {!isFrom && <Entry name="to" title={t("To")} width="t" choices={[["queue", t("queue")], ["exchange", t("exchange")]]} onInput={(one) => form.change("to", one, { other: "" })} />}
      <NameField what={isFrom || to === "exchange" ? "exchanges" : "queues"} vhost={object.vhost} title={isFrom ? t("From exchange") : to === "queue" ? t("Queue") : t("Exchange")}
        width={isFrom ? "h" : "t"} value={other} onInput={(text) => form.change("other", text)} error={form.state.wrong.other} />
      <Entry name="routing_key" title={t("Routing key")} width={isFrom ? "h" : "t"} class="mono" hint={isFrom ? null : KEY_HINTS[object.type] && t(KEY_HINTS[object.type])} />
      <Pairs legend={t("Arguments")} rows={rows} onChange={(all) => form.change("rows", all)} />
    </div>
  );
}

/* Props: kind and object (whose bindings these are), and onClose(). */
export function AddBinding({ kind, object, onClose }) {
  const endsOf = ({ other }) => (kind === "queue" ? { source: other, destination: object.name } : { source: object.name, destination: other });
  const send = (values) => {
    const { source, destination } = endsOf(values);
    return post(path`bindings/${object.vhost}/e/${source}/${values.to[0]}/${destination}`, { routing_key: values.routing_key, arguments: pairsObject(values.rows) });
  };
  return (
    <RequestForm kind="form-inline" button={t("Add binding")} needs={{ other: t("Enter a name") }} send={send} onDone={onClose} onCancel={onClose}
      start={{ other: "", to: "queue", routing_key: "", rows: object.type === "headers" && kind === "exchange" ? [["x-match", "text", "all"]] : [] }}
      check={(values) => ({ ...tooLong(values, "other", "routing_key"), ...(!pairsObject(values.rows) && { "": t("A value does not match its type") }) })}
      explain={({ status }) => status === 404 && { other: t("No such queue or exchange.") }} done={(values) => t("Bound {destination} to {source}", endsOf(values))}>
      <Fields kind={kind} object={object} />
    </RequestForm>
  );
}
