// SPDX-License-Identifier: Apache-2.0
// The list of channels.
import { h } from "preact";
import { path } from "../lib/api.js";
import { link } from "../lib/route.js";
import { rateOf } from "../lib/samples.js";
import { state } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Chip, ClientLink, Count, Rate } from "../parts/basics.jsx";
import { List } from "../parts/list.jsx";

// "10.0.0.1:43210 -> 10.0.0.2:5672 (1)" without the broker's end
export const shortName = (name) => name.replace(/ ->.*\(/, " (");

export const modeOf = (channel) => (channel.transactional ? t("transactional") : channel.confirm ? t("confirm") : "");

// All that its consumers may have without acknowledging: each has its own prefetch.
const isFull = ({ prefetch_count: limit, consumer_count: consumers, messages_unacknowledged: unacked, global_prefetch_count: all }) =>
  (limit > 0 && consumers > 0 && unacked >= limit * consumers) || (all > 0 && unacked >= all);

const isBusy = ({ message_stats: stats }) => rateOf(stats, "publish", "deliver_get", "ack") > 0;

export function ChannelState({ channel }) {
  if (isFull(channel)) return <Chip kind="watch">{t("prefetch limit reached")}</Chip>;
  if (channel.state !== "running") return <Chip kind="watch">{t(channel.state)}</Chip>;
  return isBusy(channel) ? <span class="quiet">{t("running")}</span> : <span class="zero">{t("idle")}</span>;
}

const overview = "Overview";
const details = "Details";
const rates = "Message rates, per second";
const rate = (name, title, source, more) => ({
  name, title, group: rates, isNumber: true, sort: `message_stats.${source}_details.rate`, width: 92,
  draw: (c) => <Rate value={rateOf(c.message_stats, source)} />, ...more,
});
const count = (name, title, source, more) => ({
  name, title, group: details, isNumber: true, sort: source, width: 92, draw: (c) => <Count value={c[source]} />, ...more,
});
const columns = [
  { name: "name", title: "Channel", group: overview, sort: "name", fold: "name",
    draw: (c) => <ClientLink connection={{ ...c.connection_details, ...c }} href={link("channels", c.name)} end={` (${c.number})`} /> },
  { name: "vhost", title: "Virtual host", group: overview, sort: "vhost", width: 148, isExtra: true, draw: (c) => c.vhost },
  { name: "node", title: "Node", group: overview, sort: "node", width: 148, isExtra: true, draw: (c) => c.node },
  { name: "user", title: "Username", group: overview, sort: "user", width: 84, goes: 2, draw: (c) => c.user },
  { name: "mode", title: "Mode", group: overview, width: 96, isQuiet: true, goes: 2, draw: modeOf },
  { name: "state", title: "State", group: overview, width: 148, fold: "held", draw: (c) => <ChannelState channel={c} /> },
  count("unconfirmed", "Unconfirmed", "messages_unconfirmed", { goes: 2 }),
  count("prefetch", "Prefetch", "prefetch_count", { goes: 2 }),
  count("unacked", "Unacked", "messages_unacknowledged", { fold: "total" }),
  count("consumers", "Consumers", "consumer_count", { isExtra: true }),
  count("uncommitted", "Uncommitted", "messages_uncommitted", { isExtra: true }),
  count("uncommitted-acks", "Uncommitted acks", "acks_uncommitted", { isExtra: true, width: 148 }),
  rate("publish", "Publish", "publish", { goes: 3 }),
  rate("confirm", "Confirm", "confirm", { goes: 2 }),
  rate("returned", "Returned", "return_unroutable", { isExtra: true }),
  rate("dropped", "Dropped", "drop_unroutable", { isExtra: true }),
  rate("out", "Deliver / get", "deliver_get", { goes: 3 }),
  rate("redelivered", "Redelivered", "redeliver", { isExtra: true }),
  rate("ack", "Ack", "ack", { width: 78, isRate: true, fold: "chg" }),
];

export const Channels = ({ query }) => (
  <div>
    <h1 class="sr">{t("Channels")}</h1>
    <List name="channels" where={() => (state.vhost ? path`vhosts/${state.vhost}/channels` : "channels")} columns={columns} query={query}
      keyOf={(channel) => channel.pid} usual={{ sort: "name", up: "1" }}
      empty={() => <p class="empty">{t("No open channels.")} <a href="#/connections">{t("Connections")}</a></p>} />
  </div>
);
