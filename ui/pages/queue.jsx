// SPDX-License-Identifier: Apache-2.0
// One queue: why it grows, its consumers, where its messages come from, and the messages.
import { Component, h } from "preact";
import { path, remove } from "../lib/api.js";
import { findingsOf } from "../lib/findings.js";
import { duration, number, rate } from "../lib/format.js";
import { live, optional } from "../lib/live.jsx";
import { incoming, isStream, isUnavailable, whyItGrows } from "../lib/reasons.js";
import { permits } from "../lib/rights.js";
import { go, link } from "../lib/route.js";
import { levels, rateOf, rates, sampleQuery, spans, sum, usualSpan } from "../lib/samples.js";
import { t } from "../lib/text.js";
import { AlterQueue } from "../parts/alter_queue.jsx";
import { Findings } from "../parts/attention.jsx";
import { Facts, Lacks, Missing, Section } from "../parts/basics.jsx";
import { Bindings, bindingSources } from "../parts/bindings.jsx";
import { Chart, Key, SpanChoice } from "../parts/chart.jsx";
import { Consumers } from "../parts/consumers.jsx";
import { Danger } from "../parts/danger.jsx";
import { DelayedMessages } from "../parts/delayed_messages.jsx";
import { DeletedQueues } from "../parts/deleted_queues.jsx";
import { Mark } from "../parts/icons.jsx";
import { Messages } from "../parts/messages.jsx";
import { Publish } from "../parts/publish.jsx";
import { Publishers } from "../parts/publishers.jsx";
import { QueueControls } from "../parts/queue_controls.jsx";
import { QueueSettings } from "../parts/queue_settings.jsx";
import { Replicas, ReplicaWarning } from "../parts/replicas.jsx";
import { Retention, StoredOffsets, StreamClients, StreamFigures } from "../parts/streams.jsx";
import { act } from "../parts/tray.jsx";

// ---- name and actions ----

const words = (queue) => [
  t(queue.type),
  queue.durable ? t("durable") : t("transient"),
  queue.auto_delete && t("auto-delete"),
  queue.exclusive && t("exclusive"),
  t("virtual host {name}", { name: queue.vhost }),
].filter(Boolean).join(", ");

const Policy = ({ queue }) =>
  queue.policy ? <span>, {t("policy {name}", { name: <a href={link("policies", queue.vhost, queue.policy)}>{queue.policy}</a> })}</span> : null;

const rightsOf = ({ vhost, name }) => ({
  publish: permits("write", vhost, "amq.default"), purge: permits("read", vhost, name), drop: permits("configure", vhost, name),
});

const hasCounts = (queue) => queue.messages !== undefined;

// A queue that is down does not tell how many messages it has.
function lossByDeleting(queue) {
  if (!hasCounts(queue)) return t("Delete with an unknown number of messages");
  return queue.messages ? t("Delete with {n} {n:message|messages}", { n: queue.messages }) : t("Delete {queue}", { queue: queue.name });
}

const lossByPurging = (queue, n) =>
  (queue.undo_suspended ? t("Purge {n} {n:message|messages}. This cannot be undone.", { n }) : t("Purge {n} {n:message|messages}", { n }));

function Actions({ queue, refresh, onPublish }) {
  const may = rightsOf(queue);
  const where = path`queues/${queue.vhost}/${queue.name}`;
  const purged = queue.messages_ready + (queue.messages_delayed || 0);
  const purge = async () => {
    const text = t("Purged {n} {n:message|messages} from {queue}", { n: purged, queue: queue.name });
    if (await act(() => remove(`${where}/contents`), text)) refresh();
  };
  const drop = async () => { if (await act(() => remove(where), t("Deleted {queue}", { queue: queue.name }))) go("#/queues"); };
  return (
    <div class="acts">
      <button class="btn" disabled={!may.publish || isUnavailable(queue)} onClick={onPublish}>{t("Publish message")}</button>
      {!isStream(queue) && <Danger title={t("Purge")} loss={lossByPurging(queue, purged)} onArm={refresh} disabled={!purged || !may.purge || isUnavailable(queue)} onClick={purge} />}
      <Danger title={t("Delete")} loss={lossByDeleting(queue)} onArm={refresh} disabled={!may.drop} onClick={drop} />
    </div>
  );
}

class Head extends Component {
  render({ queue, refresh }, { isPublishing }) {
    const open = (on) => () => this.setState({ isPublishing: on });
    const may = rightsOf(queue);
    const actions = [[may.publish, t("Publish message")], [may.publish, t("Move")], [may.publish, t("Copy")], [may.purge, t("Purge")], [may.drop, t("Delete")]];
    return (
      <div>
        <div class="obj">
          <div><h1>{queue.name}</h1><p class="quiet">{words(queue)}<Policy queue={queue} /></p><Lacks actions={actions} /></div>
          <Actions queue={queue} refresh={refresh} onPublish={open(!isPublishing)} />
        </div>
        {isPublishing && <Publish vhost={queue.vhost} queue={queue.name} onClose={open(false)} />}
      </div>
    );
  }
}

// What the queue drops or dead-letters, for each reason that has occurred.
function discards({ messages_discarded: all = {} }) {
  const titles = { rejected: t("Rejected"), expired: t("Expired"), maxlen: t("Over length limit"), delivery_limit: t("Over delivery limit") };
  return Object.entries(all).map(([reason, one]) => [titles[reason] || reason, rate(one.rate), t("/s, {n} in all", { n: one.count })]);
}

// ReplicaWarning and Because tell these with more details.
const TOLD_APART = ["queue_unavailable", "queue_degraded", "queue_growing"];

const Figures = ({ queue }) => (
  <Facts rows={[
    [t("Ready"), number(queue.messages_ready)],
    [t("Unacked"), number(queue.messages_unacknowledged)],
    queue.messages_delayed ? [t("Delayed"), number(queue.messages_delayed)] : null,
    queue.messages_dlx ? [t("Dead letters in transit"), number(queue.messages_dlx)] : null,
    [t("Incoming"), rate(incoming(queue)), "/s"],
    [t("Ack"), rate(rateOf(queue.message_stats, "ack")), "/s"],
    [t("Redelivered"), rate(rateOf(queue.message_stats, "redeliver")), "/s"],
    ...discards(queue),
    [t("Oldest message"), queue.oldest_message_age_seconds === undefined ? "–" : duration(queue.oldest_message_age_seconds)],
    queue.messages === 0 ? [t("Time to drain"), "–"]
      : queue.seconds_to_drain === undefined ? [t("Time to drain"), t("not draining")] : [t("Time to drain"), duration(queue.seconds_to_drain)],
  ]} />
);

function Because({ queue }) {
  const why = whyItGrows(queue);
  return why && <div class="because"><Mark kind="watch" /><p class="why"><strong>{why[0]}</strong> {why[1]}</p></div>;
}

// ---- charts ----

const Charts = ({ queue, span }) => {
  const stats = queue.message_stats || {};
  const out = isStream(queue) ? { title: t("Outgoing"), samples: rates(stats.deliver_get_details) }
    : { title: t("Processed"), samples: sum(rates(stats.ack_details), rates(stats.deliver_no_ack_details), rates(stats.get_no_ack_details)) };
  return (
    <div class="two">
      <Section title={t("Queued messages")}>
        <Chart title={t("Queued messages")} seconds={spans[span][0]} lines={[{ title: t("messages"), samples: levels(queue.messages_details) }]} />
      </Section>
      <Section title={t("Message rates")} end={<SpanChoice span={span} />}
        aside={<Key into={t("Incoming")} out={out.title} />}>
        <Chart title={t("Message rates")} seconds={spans[span][0]} growth={rates(queue.messages_details)}
          tellStaying={isStream(queue) ? null : (n) => t("backlog grows by {n}/s", { n: rate(n) })} lines={[
          { title: t("Incoming"), samples: rates(stats.publish_details) },
          out,
        ]} />
      </Section>
    </div>
  );
};

// ---- the whole ----

function sources({ names, query }) {
  const span = spans[query.span] || spans[usualSpan];
  const [vhost, name] = names;
  return {
    queue: path`queues/${vhost}/${name}` + `?${sampleQuery("lengths", span)}&${sampleQuery("msg_rates", span)}`,
    findings: findingsOf(vhost, name),
    settings: optional(path`queues/${vhost}/${name}/settings`),
    publishers: optional(path`queues/${vhost}/${name}/publishers`),
    replicas: path`queues/${vhost}/${name}/replicas`,
    ...bindingSources("queue", vhost, name, query),
  };
}

const Gone = ({ names: [vhost, name] }) => (
  <Missing list="#/queues" title={t("Queues and Streams")} name={name}>{t("There is no queue {name} in virtual host {vhost}.", { name, vhost })}</Missing>
);

function UsersOfStream({ queue }) {
  const { consumer_details: consumers = [] } = queue;
  const others = consumers.filter(({ consumer_tag: tag }) => !/^stream\.(subid|group-member)-/.test(tag));
  return (
    <div class="nested">
      <StreamClients queue={queue} />
      {(others.length > 0 || !consumers.length) && <Consumers consumers={others} />}
      <StoredOffsets queue={queue} />
    </div>
  );
}

export const Queue = live(sources, ({ queue, findings = [], settings, publishers = queue.publishers || [], replicas, into, query, refresh }) => (
  <div>
    <p class="crumb"><a href="#/queues">{t("Queues and Streams")}</a></p>
    <Head queue={queue} refresh={refresh} />
    {hasCounts(queue) && (isStream(queue) ? <StreamFigures queue={queue} /> : <Figures queue={queue} />)}
    <ReplicaWarning queue={queue} replicas={replicas} />
    <Findings findings={findings.filter(({ object, kind }) => object === "queue" && !TOLD_APART.includes(kind))} />
    <Because queue={queue} />
    {hasCounts(queue) && <Charts queue={queue} span={spans[query.span] ? query.span : usualSpan} />}
    {hasCounts(queue) && (isStream(queue) ? <UsersOfStream queue={queue} /> : <Consumers consumers={queue.consumer_details || []} />)}
    {hasCounts(queue) && (!isStream(queue) || publishers.some(({ possible }) => !possible)) && <Publishers publishers={publishers} vhost={queue.vhost} arriving={incoming(queue)} />}
    {hasCounts(queue) && <Messages queue={queue} refresh={refresh} />}
    {queue.messages_delayed > 0 && <DelayedMessages queue={queue} refresh={refresh} />}
    {hasCounts(queue) && isStream(queue) && <Retention queue={queue} />}
    <QueueSettings queue={queue} settings={settings} />
    {!queue.exclusive && <AlterQueue queue={queue} refresh={refresh} />}
    {queue.type !== "stream" && <QueueControls queue={queue} refresh={refresh} />}
    <DeletedQueues vhost={queue.vhost} name={queue.name} />
    <Replicas queue={queue} replicas={replicas} />
    <Bindings kind="queue" object={queue} into={into} query={query} refresh={refresh} />
  </div>
), { Gone });
