// SPDX-License-Identifier: Apache-2.0
// Consumers, and what holds each of them back.
import { h } from "preact";
import { duration, number, rate, time } from "../lib/format.js";
import { isCapped, tellObstacle } from "../lib/reasons.js";
import { link } from "../lib/route.js";
import { t } from "../lib/text.js";
import { Bar, Chip, ClientLink, Section, SkipList } from "./basics.jsx";

const Obstacle = ({ consumer }) => {
  if (consumer.messages_unacknowledged === undefined) return "–"; // its queue is on another node
  const obstacle = tellObstacle(consumer);
  if (!obstacle) return <span class="quiet">{t("nothing")}</span>;
  const since = consumer.held_back_since && t("since {time}", { time: time(consumer.held_back_since) });
  const waits = consumer.held_back_by === "waiting for the active consumer";
  return <span><Chip kind={waits ? "" : "watch"}>{obstacle}</Chip> <span class="quiet">{since}</span></span>;
};

const Prefetch = ({ consumer, consumer: { ack_required: acks, prefetch_count: limit, messages_unacknowledged: unacked } }) => {
  if (!acks) return <span class="quiet">{t("auto-ack")}</span>;
  if (unacked === undefined) return "–";
  if (isCapped(consumer)) return <span>{number(unacked)} <span class="quiet">max-prefetch</span></span>;
  if (!limit) return <span>{number(unacked)} <span class="quiet">{t("no limit")}</span></span>;
  return <span><Bar name="fillbar" part={unacked / limit} kind={unacked >= limit ? "full" : ""} />{t("{n} of {all}", { n: unacked, all: limit })}</span>;
};

const terms = ({ exclusive, arguments: all = {} }) =>
  [exclusive && t("exclusive"), ...Object.entries(all).map(([name, value]) => `${name}: ${typeof value === "string" ? value : JSON.stringify(value)}`)].filter(Boolean).join(", ");

const ChannelLink = ({ channel }) => <ClientLink connection={channel} href={link("channels", channel.name)} end={` (${channel.number})`} />;
const QueueLink = ({ queue: { vhost, name } }) => <a href={link("queues", vhost, name)}>{name}</a>;

/* Those of a queue, with their channels; or those of a channel, with their queues. */
export const Consumers = ({ consumers, isOfChannel }) => (
  <Section title={t("Consumers")} aside={number(consumers.length)}>
    {!consumers.length && <p class="empty">{isOfChannel ? t("This channel has no consumers.") : t("This queue has no consumers.")}</p>}
    <SkipList count={consumers.length} />
    {consumers.length > 0 && (
      <table class="cons fold">
        <thead><tr>
          <th>{t("Consumer tag")}</th><th>{t("Limited by")}</th><th>{t("Unacked / prefetch")}</th>
          <th class="num">{t("Time per message")}</th><th class="num">{t("Ack /s")}</th><th class="pad">{isOfChannel ? t("Queue") : t("Channel")}</th>
        </tr></thead>
        <tbody>
          {consumers.map((consumer) => (
            <tr key={consumer.consumer_tag + consumer.channel_details.name}>
              <td class="name">{consumer.consumer_tag} <span class="quiet terms">{terms(consumer)}</span></td>
              <td class="held titled" data-title={t("Limited by")}><Obstacle consumer={consumer} /></td>
              <td class="nowrap"><Prefetch consumer={consumer} /></td>
              <td class="num time titled" data-title={t("Time per message")}>{consumer.seconds_per_message ? duration(consumer.seconds_per_message) : "–"}</td>
              <td class="num total titled" data-title={t("Ack /s")}>{consumer.acks_per_second === undefined ? "–" : rate(consumer.acks_per_second)}</td>
              <td class="pad">{isOfChannel ? <QueueLink queue={consumer.queue} /> : <ChannelLink channel={consumer.channel_details} />}</td>
            </tr>
          ))}
        </tbody>
      </table>
    )}
  </Section>
);
