// SPDX-License-Identifier: Apache-2.0
// The list of virtual hosts, and a new one.
import { h } from "preact";
import { create, path } from "../../lib/api.js";
import { bytes } from "../../lib/format.js";
import { changeQuery, go, link } from "../../lib/route.js";
import { rateOf } from "../../lib/samples.js";
import { may } from "../../lib/store.js";
import { t } from "../../lib/text.js";
import { Count, Rate, Section } from "../../parts/basics.jsx";
import { Entry, RequestForm, Tick } from "../../parts/request_form.jsx";
import { List } from "../../parts/list.jsx";

export const queueTypes = () => [["classic", t("classic")], ["quorum", t("quorum")], ["stream", t("stream")]];

const group = "Virtual host";
const messages = "Messages";
const network = "Network, per second";
const columns = [
  { name: "name", title: "Name", group, sort: "name", fold: "name", draw: (vhost) => <a href={link("vhosts", vhost.name)}>{vhost.name}</a> },
  { name: "description", title: "Description", group, fold: "held", width: 220, draw: (vhost) => vhost.description },
  { name: "tags", title: "Tags", group, width: 148, goes: 2, draw: (vhost) => vhost.tags.join(", ") },
  { name: "type", title: "Default queue type", group, width: 148, isExtra: true, draw: (vhost) => vhost.default_queue_type },
  { name: "ready", title: "Ready", group: messages, isNumber: true, sort: "messages_ready", width: 104, goes: 3, draw: (vhost) => <Count value={vhost.messages_ready} /> },
  { name: "unacked", title: "Unacked", group: messages, isNumber: true, sort: "messages_unacknowledged", width: 92, goes: 3, draw: (vhost) => <Count value={vhost.messages_unacknowledged} /> },
  { name: "total", title: "Total", group: messages, isNumber: true, sort: "messages", width: 92, fold: "total", draw: (vhost) => <Count value={vhost.messages} /> },
  { name: "in", title: "Incoming /s", group: messages, isNumber: true, sort: "message_stats.publish_details.rate", width: 92, draw: (vhost) => <Rate value={rateOf(vhost.message_stats, "publish")} /> },
  { name: "out", title: "Deliver / get /s", group: messages, isNumber: true, sort: "message_stats.deliver_get_details.rate", width: 104, goes: 3,
    draw: (vhost) => <Rate value={rateOf(vhost.message_stats, "deliver_get")} /> },
  { name: "from", title: "From client", group: network, isNumber: true, sort: "recv_oct_details.rate", width: 104, isExtra: true, draw: (vhost) => bytes(rateOf(vhost, "recv_oct")) },
  { name: "to", title: "To client", group: network, isNumber: true, sort: "send_oct_details.rate", width: 104, isExtra: true, draw: (vhost) => bytes(rateOf(vhost, "send_oct")) },
];

// Of a new virtual host, and of one that is there (vhost.jsx).
export const fields = () => [
  <Entry name="description" title={t("Description")} />,
  <Entry name="tags" width="h" title={t("Tags")} hint={t("Separate them with commas.")} />,
  <Entry name="default_queue_type" width="h" title={t("Default queue type")} choices={queueTypes()} />,
  <Tick name="protected_from_deletion" title={t("Protected from deletion")} />,
];

const AddVhost = () => (
  <Section title={t("Add virtual host")}>
    <RequestForm start={{ name: "", description: "", tags: "", default_queue_type: "classic", protected_from_deletion: false }}
      needs={{ name: t("Enter a name") }} button={t("Add virtual host")} send={({ name, ...rest }) => create(path`vhosts/${name}`, rest)}
      done={({ name }) => t("Added {name}. You have full access to it.", { name })} onDone={({ name }) => go(link("vhosts", name))}
      onCancel={() => changeQuery({ add: "" })}>
      <Entry name="name" title={t("Name")} />{fields()}
    </RequestForm>
  </Section>
);

export const Vhosts = ({ query }) => {
  const isAdding = query.add && may.administer();
  return (
    <div class={isAdding ? "beside" : ""}>
      <section>
        <h1 class="sr">{t("Virtual hosts")}</h1>
        <List name="vhosts" where={() => "vhosts"} columns={columns} query={query} keyOf={(vhost) => vhost.name} usual={{ sort: "name", up: "1" }}
          end={() => !isAdding && may.administer() && <button class="btn" onClick={() => changeQuery({ add: 1 })}>{t("Add virtual host")}</button>} />
      </section>
      {isAdding && <AddVhost />}
    </div>
  );
};
