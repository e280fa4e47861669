// SPDX-License-Identifier: Apache-2.0
// What needs a person, the worst first: the top of the overview.
import { Component, h } from "preact";
import { inVhost, isInVhost } from "../lib/chosen_vhost.js";
import { bytes, duration, rate, time } from "../lib/format.js";
import { optional } from "../lib/live.jsx";
import { growth, isUnavailable, whyItGrows } from "../lib/reasons.js";
import { link } from "../lib/route.js";
import { sampleQuery, spans } from "../lib/samples.js";
import { may, state } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Mark } from "./icons.jsx";
import { missingVoters } from "./nodes.jsx";

const SHOWN = 5;
const QUEUES = 50;
const NAMED = 3; // queues in a row that stands for many
const ALARM_SOON_S = 2 * 3600;
const YOUNG_MS = 5 * 60000; // a node that starts fills its memory and disk; that says nothing about the next hours
const DAY_S = 86400;
const CERTIFICATE_SOON_S = 30 * DAY_S;

// The order of the list. What has stopped comes before what has lost its spare, and that before what is only foreseen.
const NEEDS = ["node", "alarm", "unavailable", "voter", "expired", "bridge"];
const WATCHED = ["unchecked", "replica", "forecast", "growth", "certificate", "abandoned", "note"];
const ORDER = [...NEEDS, ...WATCHED];

// A trouble: {about: a word of ORDER, title, why} and, if there is a place to go, {href, action}.

// ---- nodes ----

export const isAlarmSoon = (seconds, node) => seconds > 0 && seconds < ALARM_SOON_S && node.uptime > YOUNG_MS;

// What users who may not see the node must know all the same.
const alarmsOnly = (overview) => [
  overview.seconds_to_disk_alarm === 0 && { about: "alarm", title: t("Disk alarm: publishers are blocked"), why: t("A node is low on disk space. Publishing resumes when the alarm clears.") },
  overview.seconds_to_memory_alarm === 0 && { about: "alarm", title: t("Memory alarm: publishers are blocked"), why: t("Publishing resumes when the alarm clears.") },
].filter(Boolean);

function alarms(overview, node) {
  const found = [];
  const soon = (seconds, title) => isAlarmSoon(seconds, node) && found.push({ about: "forecast", title, why: t("At this rate, publishers will be blocked in {time}.", { time: duration(seconds) }) });
  if (node.disk_free_alarm) found.push({ about: "alarm", title: t("Disk alarm: publishers are blocked"), why: t("{free} is free, and the limit is {limit}. Free up disk space, or let consumers drain the queues.", { free: bytes(node.disk_free), limit: bytes(node.disk_free_limit) }) });
  else soon(overview.seconds_to_disk_alarm, t("The disk is filling up"));
  if (node.mem_alarm) found.push({ about: "alarm", title: t("Memory alarm: publishers are blocked"), why: t("{used} is in use, and the limit is {limit}. Publishing resumes when the alarm clears.", { used: bytes(node.mem_used), limit: bytes(node.mem_limit) }) });
  else soon(overview.seconds_to_memory_alarm, t("Memory is filling up"));
  return found;
}

const openNode = ({ name }) => ({ href: link("nodes", name), action: t("Open node") });

// The overview's forecasts are those of the node that answers.
function nodeTroubles(overview, nodes) {
  if (nodes.length === 1) return alarms(overview, nodes[0]);
  return nodes.flatMap((node) => (node.running
    ? alarms(node.name === overview.node ? overview : {}, node).map((alarm) => ({ ...alarm, title: `${alarm.title} (${node.name})`, ...openNode(node) }))
    : { about: "node", title: t("Node {name} is not responding", node), why: t("Queues that have no replica on another node are unavailable until it is back."), ...openNode(node) }));
}

function voterTroubles(nodes) {
  const names = missingVoters(nodes).join(", ");
  return names ? [{ about: "voter", title: t("Missing etcd voters: {names}", { names }), why: t("If the voters lose their majority, nothing can be declared and no queue fails over.") }] : [];
}

// Several listeners may share a file, which is told of once.
function certificateTroubles(listeners) {
  const files = new Map(listeners.flatMap(({ node, certfile, cacertfile }) => [certfile, cacertfile].filter(Boolean).map((file) => [`${node} ${file.path}`, { ...file, node }])));
  return [...files.values()].sort((a, b) => a.expires_at - b.expires_at).flatMap((file) => {
    const left = file.expires_at - Date.now() / 1000;
    const values = { ...file, time: time(file.expires_at * 1000) };
    const why = t("Replace {path} on {node}. It is valid until {time}.", values);
    if (left <= 0) return { about: "expired", title: t("A TLS certificate has expired"), why: t("Replace {path} on {node}. It expired at {time}.", values) };
    return left < CERTIFICATE_SOON_S ? { about: "certificate", title: t("A TLS certificate expires in {time}", { time: duration(left) }), why } : [];
  });
}

const unreadData = ({ unread_rabbitmq_data: where }) => (where
  ? [{ about: "note", title: t("Found RabbitMQ data that has not been imported"), why: t("This broker does not read or change the users, queues and messages in {path}. To import them, start RabbitMQ on that data again and run tokkictl import-from. To dismiss this notice, move RabbitMQ's files elsewhere and restart.", { path: where }) }]
  : []);

// ---- queues ----

const openQueue = ({ vhost, name }) => ({ href: link("queues", vhost, name), action: t("Open queue") });

function queueTrouble(queue, nameOf) {
  const why = whyItGrows(queue);
  // The cause outlasts the growth by some seconds.
  const title = growth(queue) >= 0.05 ? t("{queue} is growing by {n} messages/s", { queue: nameOf(queue), n: rate(growth(queue)) }) : t("{queue} has been growing", { queue: nameOf(queue) });
  return why ? { about: "growth", title, why: why.join(" "), ...openQueue(queue) }
    : { about: "abandoned", title: t("{queue} has no consumer", { queue: nameOf(queue) }), why: t("{n} {n:message is|messages are} waiting.", { n: queue.messages }), ...openQueue(queue) };
}

// One node that fails touches many queues, so those in the same state share a row.
function replicaTroubles(degraded, nameOf) {
  const row = (about, queues, one, many, why) => {
    if (queues.length < 2) return queues.map((queue) => ({ about, title: one(nameOf(queue)), why, ...openQueue(queue) }));
    const names = queues.slice(0, NAMED).map(nameOf).join(", ") + (queues.length > NAMED ? ", …" : "");
    return [{ about, title: many(queues.length), why: `${why} (${names})`, href: "#/queues?view=unhealthy", action: t("Open queues") }];
  };
  const serving = degraded.filter(({ available }) => available);
  const nodes = (member) => {
    const names = [...new Set(serving.flatMap((queue) => queue[member]))].sort();
    return { n: names.length, nodes: names.join(", ") };
  };
  return [
    ...row("unavailable", degraded.filter(({ available }) => !available), (queue) => t("{queue} is unavailable", { queue }),
      (n) => t("{n} queues are unavailable", { n }), t("Publishing and consuming resume when the nodes that are down are back.")),
    ...row("replica", serving.filter(({ down }) => down.length), (queue) => t("{queue} has a replica down", { queue }),
      (n) => t("{n} queues have a replica down", { n }), t("Redundancy is reduced until {nodes} {n:is|are} back.", nodes("down"))),
    ...row("replica", serving.filter(({ out_of_sync: behind }) => behind.length), (queue) => t("{queue} has a replica out of sync", { queue }),
      (n) => t("{n} queues have a replica out of sync", { n }), t("The {n:replica|replicas} on {nodes} {n:does|do} not have all messages yet.", nodes("out_of_sync"))),
    ...row("replica", serving.filter(({ missing_replicas: missing }) => missing), (queue) => t("{queue} has too few replicas", { queue }),
      (n) => t("{n} queues have too few replicas", { n }), t("Redundancy is reduced until replicas are added.")),
  ];
}

// ---- shovels and federation ----

const bridgeTroubles = (shovels, links, nameOf) => [
  ...shovels.filter((shovel) => shovel.state === "terminated").map(({ vhost, name, reason }) => (
    { about: "bridge", title: t("Shovel {name} has terminated", { name: nameOf({ vhost, name }) }), why: reason, href: "#/shovels", action: t("Open shovels") })),
  ...links.filter(({ status }) => status === "error").map(({ vhost, exchange, queue, upstream, error }) => (
    { about: "bridge", title: t("The federation link of {name} to {upstream} is down", { name: nameOf({ vhost, name: exchange || queue }), upstream }), why: error, href: "#/federation", action: t("Open federation") })),
];

// ---- the whole ----

// What `findTroubles` needs, beside `overview`, `nodes` and `vhosts`.
export function attentionSources() {
  const ofMonitors = (where) => (may.monitor() ? optional(where) : null);
  return {
    troubled: `${inVhost("queues")}?page=1&sort_reverse=true&page_size=${QUEUES}&sort=messages&view=attention&${sampleQuery("msg_rates", spans["1m"])}`,
    degraded: optional("degraded-queues"),
    shovels: ofMonitors(inVhost("shovels")),
    links: ofMonitors(inVhost("federation-links")),
    certificates: ofMonitors("certificates"),
  };
}

// An empty list means that all is well, so a request that has failed must be in it.
function uncheckedTroubles(answers) {
  const titles = { degraded: t("replicas"), shovels: t("shovels"), links: t("federation links"), certificates: t("certificates") };
  const sources = attentionSources();
  const what = Object.keys(titles).filter((name) => sources[name] && !answers[name]).map((name) => titles[name]).join(", ");
  return what ? [{ about: "unchecked", title: t("Could not check: {what}", { what }), why: t("The request failed, so problems with them are missing from this list.") }] : [];
}

export function findTroubles(answers) {
  const { overview, nodes, vhosts, troubled, degraded = [], shovels = [], links = [], certificates = [] } = answers;
  const nameOf = ({ vhost, name }) => (vhost && !state.vhost && vhosts.length > 1 ? t("{name} (vhost {vhost})", { name, vhost }) : name);
  return [
    ...(nodes?.length ? [...nodeTroubles(overview, nodes), ...voterTroubles(nodes)] : alarmsOnly(overview)),
    ...replicaTroubles(degraded.filter(isInVhost), nameOf),
    ...troubled.items.filter((queue) => !isUnavailable(queue)).map((queue) => queueTrouble(queue, nameOf)),
    ...bridgeTroubles(shovels, links, nameOf),
    ...certificateTroubles(certificates),
    ...uncheckedTroubles(answers),
    ...unreadData(overview),
  ].sort((a, b) => ORDER.indexOf(a.about) - ORDER.indexOf(b.about));
}

export class Attention extends Component {
  render({ rows }, { showsAll }) {
    if (!rows.length) return null;
    return (
      <ul class="attn" aria-label={t("Needs attention")}>
        {(showsAll ? rows : rows.slice(0, SHOWN)).map(({ about, title, why, href, action }) => (
          <li>
            <Mark kind={NEEDS.includes(about) ? "need" : "watch"} />
            <div class="say"><strong>{title}</strong><p>{why}</p></div>
            {href && <a class="btn link" href={href}>{action}</a>}
          </li>
        ))}
        {rows.length > SHOWN && (
          <li>
            <span />
            <button class="btn link rest" aria-expanded={String(Boolean(showsAll))} onClick={() => this.setState({ showsAll: !showsAll })}>
              {showsAll ? t("Show fewer") : t("{n} more", { n: rows.length - SHOWN })}
            </button>
          </li>
        )}
      </ul>
    );
  }
}
