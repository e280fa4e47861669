// SPDX-License-Identifier: Apache-2.0
// What grows, why, and what to do; then totals, the longest queues and the node.
import { h } from "preact";
import { path } from "../lib/api.js";
import { inVhost } from "../lib/chosen_vhost.js";
import { allFindings, flowTrouble } from "../lib/findings.js";
import { bytes, duration, number, rate, signed } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { growth, tellQueue } from "../lib/reasons.js";
import { hidesSome, mayDeclare } from "../lib/rights.js";
import { link } from "../lib/route.js";
import { levels, rateOf, rates, sampleQuery, spans, usualSpan } from "../lib/samples.js";
import { may, state } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Attention, findTroubles } from "../parts/attention.jsx";
import { Bar, Facts, NameLink, Section } from "../parts/basics.jsx";
import { Chart, SpanChoice } from "../parts/chart.jsx";
import { ClusterChurn } from "../parts/churn.jsx";
import { FirstRun } from "./first_run.jsx";
import { Nodes } from "../parts/nodes.jsx";
import { Spark } from "../parts/spark.jsx";

const LONGEST = 6;

// ---- charts ----

const tellTrend = (value) => (value >= 0.5 ? t("growing by {n}/s", { n: rate(value) }) : value <= -0.5 ? t("falling by {n}/s", { n: rate(-value) }) : "");

// One published message may go to several queues or to none, so the gap between the two rates is not what stays.
function Charts({ totals, stats, span }) {
  const seconds = spans[span][0];
  const [into, out] = [rateOf(stats, "publish"), rateOf(stats, "deliver_get")];
  return (
    <div class="two">
      <Section title={t("Queued messages")}>
        <p class="fig"><span><b>{number(totals.messages || 0)}</b> {tellTrend((totals.messages_details || {}).rate)}</span></p>
        <Chart title={t("Queued messages")} seconds={seconds} lines={[{ title: t("messages"), samples: levels(totals.messages_details) }]} />
      </Section>
      <Section title={t("Message rates")} end={<SpanChoice span={span} />}>
        <p class="fig">
          <span><b>{rate(into)}</b>/s <span class="key"><i />{t("Publish")}</span></span>
          <span><b>{rate(out)}</b>/s <span class="key o"><i />{t("Deliver")}</span></span>
        </p>
        <Chart title={t("Message rates")} seconds={seconds} lines={[
          { title: t("Publish"), samples: rates(stats.publish_details) },
          { title: t("Deliver"), samples: rates(stats.deliver_get_details) },
        ]} />
      </Section>
    </div>
  );
}

// ---- queues and node ----

function tellNone(isPartial) {
  if (isPartial) return t("Queues are not shown for virtual hosts in which you have no permissions.");
  return state.missingNodes.length ? t("The queues of the nodes that answer are empty.") : t("All queues are empty.");
}

const Longest = ({ queues, findings, count, isPartial, hasVhosts }) => (
  <Section title={t("Longest queues")} end={<a href="#/queues">{t("All {n} {n:queue|queues}", { n: count })}</a>}>
    {!queues.length && <p class="empty">{tellNone(isPartial)}</p>}
    {queues.length > 0 && <table class="longest fold">
      <colgroup><col />{hasVhosts && <col class="vhost" />}<col class="sp" /><col class="num" /><col class="num" /><col class="why" /></colgroup>
      <thead><tr><th>{t("Queue")}</th>{hasVhosts && <th>{t("Virtual host")}</th>}<th>{t("Last 10 min")}</th><th class="num">{t("Messages")}</th><th class="num">{t("Change /s")}</th><th class="pad">{t("Why")}</th></tr></thead>
      <tbody>
        {queues.map((queue) => (
          <tr key={`${queue.vhost}/${queue.name}`}>
            <td class="name"><NameLink href={link("queues", queue.vhost, queue.name)} name={queue.name} /></td>
            {hasVhosts && <td class="vhost" data-title={t("Virtual host")}>{queue.vhost}</td>}
            <td class="sp"><Spark samples={levels(queue.messages_details)} grows={Boolean(queue.growth_cause)} /></td>
            <td class="num total titled" data-title={t("Messages")}>{number(queue.messages)}</td>
            <td class="num chg">{signed(growth(queue))}</td>
            <td class="held pad quiet">{flowTrouble(queue, findings)?.text ?? tellQueue(queue)}</td>
          </tr>
        ))}
      </tbody>
    </table>}
  </Section>
);

const Limit = ({ title, usage, part, warning: [kind, text] = [] }) => (
  <li>
    <span>{title}</span><span class="quiet">{usage}</span>
    {part !== undefined && <Bar part={part} kind={kind} />}
    {text && <p class={`why ${kind}`}>{text}</p>}
  </li>
);

// [how bad it is, in words]
const tellAlarm = (isOn, forecast) =>
  isOn ? ["need", t("Publishers are blocked")] : forecast ? ["watch", t("Alarm in {time} at this rate", { time: duration(forecast.evidence.seconds) })] : [];

function Node({ node, findings }) {
  const forecast = (cause) => findings.find((one) => one.kind === "alarm_forecast" && one.cause === cause && one.name === node.name);
  const disk = node.disk_free_limit / Math.max(node.disk_free, 1);
  return (
    <Section title={<span>{t("Node")} <a href={link("nodes", node.name)}>{node.name}</a></span>} end={<span class="quiet">{t("up {time}", { time: duration(node.uptime / 1000) })}</span>}>
      <ul class="lim">
        <Limit title={t("Disk")} usage={t("{size} free, alarm at {limit}", { size: <b>{bytes(node.disk_free)}</b>, limit: bytes(node.disk_free_limit) })}
          part={disk} warning={tellAlarm(node.disk_free_alarm, forecast("disk"))} />
        <Limit title={t("Memory")} usage={t("{size} used, alarm at {limit}", { size: <b>{bytes(node.mem_used)}</b>, limit: bytes(node.mem_limit) })}
          part={node.mem_used / node.mem_limit} warning={tellAlarm(node.mem_alarm, forecast("memory"))} />
        <Limit title={t("File descriptors")} usage={t("{n} of {all}", { n: <b>{number(node.fd_used)}</b>, all: node.fd_total })} part={node.fd_used / node.fd_total} />
      </ul>
    </Section>
  );
}

const Ports = ({ listeners, isCluster }) => (
  <details class="folded">
    <summary>{t("Ports")}</summary>
    <table class="ports">
      <thead><tr>{isCluster && <th>{t("Node")}</th>}<th>{t("Protocol")}</th><th>{t("Bound to")}</th><th class="num">{t("Port")}</th></tr></thead>
      <tbody>{listeners.map(({ node, protocol, ip_address: address, port }) => <tr>{isCluster && <td>{node}</td>}<td class="nowrap">{protocol}</td><td>{address}</td><td class="num">{port}</td></tr>)}</tbody>
    </table>
  </details>
);

// ---- the whole ----

const NoAccess = ({ attention }) => (
  <div>
    {attention}
    <div class="obj"><h1>{t("You do not have access to any virtual host.")}</h1></div>
    <p class="quiet">{t("An administrator can grant {name} permissions under Admin, Users.", state.user)}</p>
  </div>
);

// The API's overview is that of all virtual hosts. The figures of one come from its row and from the lengths of its lists.
function vhostSources(vhost, samples) {
  const count = "?page=1&page_size=1&columns=vhost";
  return {
    vhost: path`vhosts/${vhost}` + `?${samples}`,
    connections: path`vhosts/${vhost}/connections` + count,
    channels: path`vhosts/${vhost}/channels` + count,
    consumers: path`consumers/${vhost}` + count,
    exchanges: path`exchanges/${vhost}` + count,
  };
}

function figuresOf({ overview, vhost, connections, channels, consumers, exchanges, longest: queues }) {
  if (!vhost) return { lengths: overview.queue_totals, stats: overview.message_stats, totals: overview.object_totals };
  const totals = Object.entries({ connections, channels, consumers, exchanges, queues }).map(([name, list]) => [name, list.total_count]);
  return { lengths: vhost, stats: vhost.message_stats || {}, totals: Object.fromEntries(totals) };
}

function sources({ query }) {
  const span = spans[query.span] || spans[usualSpan];
  const queues = (search) => `${inVhost("queues")}?page=1&sort_reverse=true&missing_as_zero=true&${search}`;
  const samples = `${sampleQuery("lengths", span)}&${sampleQuery("msg_rates", span)}`;
  return {
    overview: `overview?${samples}`,
    ...(state.vhost && vhostSources(state.vhost, samples)),
    longest: queues(`page_size=${LONGEST}&sort=messages&${sampleQuery("lengths", [600, 20])}`),
    findings: allFindings(),
    vhosts: "vhosts?columns=name",
    nodes: may.monitor() ? "nodes" : null,
  };
}

export const Overview = live(sources, (props) => {
  const { query, overview, longest, nodes, vhosts, findings = [] } = props;
  const attention = <Attention rows={findTroubles(props)} />;
  const { lengths, stats, totals } = figuresOf(props);
  if (!vhosts.length && !may.monitor()) return <NoAccess attention={attention} />;
  const isCluster = Boolean(nodes) && nodes.length > 1;
  // Others do not see all queues.
  if (overview.object_totals.queues === 0 && !isCluster && may.monitor() && mayDeclare()) return <div>{attention}<FirstRun overview={overview} /></div>;
  const node = nodes && nodes.find(({ name }) => name === overview.node);
  const span = spans[query.span] ? query.span : usualSpan;
  return (
    <div>
      <h1 class="sr">{t("Overview")}</h1>
      {attention}
      <Charts totals={lengths} stats={stats} span={span} />
      <section aria-label={t("Totals")}>
        <Facts rows={[
          [may.monitor() ? t("Connections") : t("Your connections"), <a href="#/connections">{number(totals.connections)}</a>],
          [may.monitor() ? t("Channels") : t("Your channels"), <a href="#/channels">{number(totals.channels)}</a>],
          [t("Consumers"), number(totals.consumers)],
          [t("Exchanges"), <a href="#/exchanges">{number(totals.exchanges)}</a>],
          [t("Queues"), <a href="#/queues">{number(totals.queues)}</a>],
          [t("Consumer ack"), rate(rateOf(stats, "ack")), "/s"],
          [t("Redelivered"), rate(rateOf(stats, "redeliver")), "/s"],
          [t("Unroutable"), rate(rateOf(stats, "return_unroutable", "drop_unroutable")), "/s"],
        ]} />
      </section>
      <div class={node ? "two wide" : "gapped"}>
        <Longest queues={longest.items.filter(({ messages }) => messages > 0)} count={totals.queues} isPartial={state.vhost ? hidesSome(vhosts) : longest.total_count < totals.queues}
          findings={findings} hasVhosts={!state.vhost && vhosts.length > 1} />
        {node && <Node node={node} findings={findings} />}
      </div>
      {isCluster && <Nodes nodes={nodes} />}
      {nodes && <ClusterChurn span={span} />}
      {overview.listeners && <Ports listeners={overview.listeners} isCluster={isCluster} />}
    </div>
  );
});
