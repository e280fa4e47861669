// SPDX-License-Identifier: Apache-2.0
// The list of queues.
import { Component, h } from "preact";
import { inVhost, isInVhost } from "../lib/chosen_vhost.js";
import { allFindings, flowTrouble } from "../lib/findings.js";
import { bytes, duration, number, signed } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { growth, incoming, isStream, isUnread, outgoing, shortCause } from "../lib/reasons.js";
import { hidesSome } from "../lib/rights.js";
import { changeQuery, link } from "../lib/route.js";
import { levels, rateOf, sampleQuery } from "../lib/samples.js";
import { state } from "../lib/store.js";
import { t } from "../lib/text.js";
import { AddQueue } from "./add_queue.jsx";
import { AddButton, Chip, Count, NameLink, Rate } from "../parts/basics.jsx";
import { DegradedQueues } from "../parts/degraded_queues.jsx";
import { DeletedQueues } from "../parts/deleted_queues.jsx";
import { List } from "../parts/list.jsx";
import { pauseChip } from "../parts/queue_controls.jsx";
import { replicaTrouble } from "../parts/replicas.jsx";
import { Spark } from "../parts/spark.jsx";

const SPARK = [600, 20]; // seconds back, seconds between samples

const ABBREVIATIONS = {
  D: "durable", AD: "auto-delete", Excl: "exclusive", TTL: "message TTL", Exp: "queue expiry", Lim: "length limit",
  Pri: "priorities", DLX: "dead letter exchange", SAC: "single active consumer", Pol: "policy", OP: "operator policy",
};

export function features(queue) {
  const has = (name) => (queue.arguments[`x-${name}`] ?? queue.effective_policy_definition?.[name]) !== undefined;
  const found = {
    D: queue.durable, AD: queue.auto_delete, Excl: queue.exclusive, TTL: has("message-ttl"), Exp: has("expires"),
    Lim: has("max-length") || has("max-length-bytes"), Pri: has("max-priority"), DLX: has("dead-letter-exchange"),
    SAC: has("single-active-consumer"), Pol: queue.policy, OP: queue.operator_policy,
  };
  return Object.keys(found).filter((name) => found[name]);
}

const Features = ({ queue }) => <span>{features(queue).map((name) => <abbr title={t(ABBREVIATIONS[name])}>{name}</abbr>)}</span>;

export function State({ queue, findings }) {
  const cause = flowTrouble(queue, findings)?.word ?? shortCause(queue);
  const trouble = replicaTrouble(queue) || pauseChip(queue);
  if (trouble) return trouble;
  if (cause) return <Chip kind="watch">{cause}</Chip>;
  if (!isStream(queue) && isUnread(queue) && queue.messages_ready > 0) return <span class="quiet">{t("no consumer")}</span>;
  return queue.idle_since ? <span class="zero">{t("idle")}</span> : <span class="quiet">{t(queue.state)}</span>;
}

// A queue that is down has no counts, which is not the same as 0.
const length = (value) => (value === undefined ? "–" : <Count value={value} />);
const ifKnown = (column) => (column.isNumber ? { ...column, draw: (q) => (q.messages === undefined ? "–" : column.draw(q)) } : column);

const Growth = ({ queue }) => (Math.abs(growth(queue)) >= 0.5 ? signed(growth(queue)) : <span class="zero">0</span>);

const overview = "Overview";
const messages = "Messages";
const rates = "Message rates, per second";
const columns = [
  { name: "name", title: "Name", group: overview, sort: "name", fold: "name",
    draw: (q) => <NameLink href={link("queues", q.vhost, q.name)} name={q.name} /> },
  { name: "vhost", title: "Virtual host", group: overview, sort: "vhost", width: 120, isExtra: true, draw: (q) => q.vhost },
  { name: "type", title: "Type", group: overview, width: 84, isQuiet: true, goes: 1, draw: (q) => q.type },
  { name: "features", title: "Features", group: overview, width: 96, goes: 1, draw: (q) => <Features queue={q} /> },
  { name: "state", title: "State", group: overview, width: 148, fold: "held", draw: (q, findings) => <State queue={q} findings={findings} /> },
  { name: "node", title: "Node", group: overview, width: 148, isExtra: true, draw: (q) => q.node },
  { name: "policy", title: "Policy", group: overview, width: 148, isExtra: true, draw: (q) => q.policy },
  { name: "shape", title: "Last 10 min", group: messages, width: 134, fold: "sp", goes: 5,
    draw: (q) => <Spark samples={levels(q.messages_details)} grows={Boolean(q.growth_cause)} /> },
  { name: "growth", title: "Change /s", group: messages, isNumber: true, sort: "messages_details.rate", width: 92, isRate: true, fold: "chg",
    draw: (q) => <Growth queue={q} /> },
  { name: "ready", title: "Ready", group: messages, isNumber: true, sort: "messages_ready", width: 92, goes: 3,
    draw: (q) => length(q.messages_ready) },
  { name: "unacked", title: "Unacked", group: messages, isNumber: true, sort: "messages_unacknowledged", width: 92, goes: 2,
    draw: (q) => length(q.messages_unacknowledged) },
  { name: "total", title: "Total", group: messages, isNumber: true, sort: "messages", width: 92, fold: "total titled", foldTitle: "Messages",
    draw: (q) => length(q.messages) },
  { name: "size", title: "Size", group: messages, isNumber: true, sort: "message_bytes", width: 92, isExtra: true,
    draw: (q) => bytes(q.message_bytes || 0) },
  { name: "in-memory", title: "In memory", group: messages, isNumber: true, sort: "messages_ram", width: 92, isExtra: true, draw: (q) => length(q.messages_ram) },
  { name: "persistent", title: "Persistent", group: messages, isNumber: true, sort: "messages_persistent", width: 92, isExtra: true,
    draw: (q) => length(q.messages_persistent) },
  { name: "memory", title: "Memory", group: messages, isNumber: true, sort: "memory", width: 92, isExtra: true, draw: (q) => bytes(q.memory || 0) },
  { name: "oldest", title: "Oldest", group: messages, isNumber: true, width: 92, isExtra: true,
    draw: (q) => (q.oldest_message_age_seconds === undefined ? "" : duration(q.oldest_message_age_seconds)) },
  { name: "drain", title: "Time to drain", group: messages, isNumber: true, width: 116, isExtra: true,
    draw: (q) => (q.messages === 0 || isStream(q) ? "" : q.seconds_to_drain === undefined ? t("not draining") : duration(q.seconds_to_drain)) },
  { name: "in", title: "Incoming", group: rates, isNumber: true, sort: "message_stats.publish_details.rate", width: 104, goes: 4,
    draw: (q) => <Rate value={incoming(q)} /> },
  { name: "out", title: "Deliver / get", group: rates, isNumber: true, sort: "message_stats.deliver_get_details.rate", width: 92, goes: 2,
    draw: (q) => <Rate value={outgoing(q)} /> },
  { name: "ack", title: "Ack", group: rates, isNumber: true, sort: "message_stats.ack_details.rate", width: 78, goes: 3,
    draw: (q) => <Rate value={rateOf(q.message_stats, "ack")} /> },
  { name: "redelivered", title: "Redelivered", group: rates, isNumber: true, sort: "message_stats.redeliver_details.rate", width: 92, isExtra: true,
    draw: (q) => <Rate value={rateOf(q.message_stats, "redeliver")} /> },
  { name: "consumers", title: "Consumers", group: rates, isNumber: true, sort: "consumers", width: 92, isExtra: true,
    draw: (q) => <Count value={q.consumers} /> },
  { name: "capacity", title: "Consumer capacity", group: rates, isNumber: true, sort: "consumer_capacity", width: 132, isExtra: true,
    draw: (q) => (q.consumers ? `${number(100 * q.consumer_capacity)}%` : "") },
].map(ifKnown);

const VIEWS = [["", "All"], ["growing", "Growing"], ["no-consumers", "Waiting, no consumer"]];

const Views = ({ counts, open }) => (
  <div class="views" role="group" aria-label={t("Show")}>
    {VIEWS.map(([view, title]) => (
      <button aria-pressed={String(view === open)} onClick={() => changeQuery({ view, page: "" })}>
        {t(title)} <span>{counts.all === undefined ? "" : number(counts[view || "all"])}</span>
      </button>
    ))}
  </div>
);

const NONE = { growing: "No queue is growing.", "no-consumers": "Every queue with messages has a consumer." };
const tellNone = (view, vhosts) => (hidesSome(vhosts) ? t("Queues are not shown for virtual hosts in which you have no permissions.") : t(NONE[view] || "No queues yet."));

// The broker's list knows nothing of replicas that are missing, so this view has its own table.
const Unhealthy = () => (
  <div>
    <h1 class="sr">{t("Queues and Streams")}</h1>
    <p class="crumb"><a href="#/queues">{t("Queues and Streams")}</a></p>
    <DegradedQueues title={t("Unhealthy queues")} empty={t("Every queue is available and has all its replicas.")} takes={isInVhost} />
  </div>
);

const listSources = () => ({ vhosts: "vhosts?columns=name,default_queue_type&sort=name" });

export const Queues = live(listSources, class extends Component {
  render({ query, vhosts }, { isAdding }) {
    if (query.view === "unhealthy") return <Unhealthy />;
    const open = (on) => () => this.setState({ isAdding: on });
    return (
      <div>
        <h1 class="sr">{t("Queues and Streams")}</h1>
        {isAdding && <AddQueue vhosts={vhosts} onClose={open(false)} />}
        <List name="queues" where={() => inVhost("queues")} columns={columns} query={query} besides={allFindings}
          keyOf={(queue) => `${queue.vhost}/${queue.name}`} usual={{ sort: "messages" }} samples={sampleQuery("lengths", SPARK)}
          none={({ name, view }) => (name ? t("No queue name contains “{name}”.", { name }) : tellNone(view, vhosts))}
          views={(answer) => <Views counts={answer.views} open={query.view || ""} />}
          end={() => !isAdding && <AddButton title={t("Add queue")} onClick={open(true)} />} />
        <DeletedQueues vhost={state.vhost} />
      </div>
    );
  }
}, { period: 30000 });
