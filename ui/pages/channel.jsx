// SPDX-License-Identifier: Apache-2.0
// One channel: what it publishes and gets, and what holds its consumers back.
import { h } from "preact";
import { path } from "../lib/api.js";
import { number, rate } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { whyHeldBack } from "../lib/reasons.js";
import { link } from "../lib/route.js";
import { rateOf, rates, sampleQuery, spans, usualSpan } from "../lib/samples.js";
import { t } from "../lib/text.js";
import { Facts, Missing, Section } from "../parts/basics.jsx";
import { Chart, Key, SpanChoice } from "../parts/chart.jsx";
import { Consumers } from "../parts/consumers.jsx";
import { Mark } from "../parts/icons.jsx";
import { modeOf, shortName } from "./channels.jsx";

function Because({ consumers }) {
  const why = consumers.map(whyHeldBack).find(Boolean);
  return why && <div class="because"><Mark kind="watch" /><p class="why"><strong>{why[0]}</strong> {why[1]}</p></div>;
}

// A channel that only publishes has no chart of what it takes, and the other way round.
function Charts({ channel, span }) {
  const stats = channel.message_stats || {};
  const charts = [
    stats.publish && [t("Published"), [[t("Publish"), "publish"], [t("Confirm"), "confirm"]]],
    stats.deliver_get && [t("Delivered"), [[t("Deliver / get"), "deliver_get"], [t("Ack"), "ack"]]],
  ].filter(Boolean);
  if (!charts.length) return <p class="empty">{t("No messages on this channel yet.")}</p>;
  const drawn = charts.map(([title, lines], i) => (
    <Section title={title} aside={<Key into={lines[0][0]} out={lines[1][0]} />} end={i === charts.length - 1 && <SpanChoice span={span} />}>
      <Chart title={title} seconds={spans[span][0]} lines={lines.map(([name, source]) => ({ title: name, samples: rates(stats[`${source}_details`]) }))} />
    </Section>
  ));
  return drawn.length === 1 ? drawn[0] : <div class="two">{drawn}</div>;
}

function sources({ names: [name], query }) {
  return { channel: path`channels/${name}` + `?${sampleQuery("msg_rates", spans[query.span] || spans[usualSpan])}` };
}

const Head = ({ name, channel }) => (
  <div>
    <p class="crumb"><a href="#/channels">{t("Channels")}</a></p>
    <div class="obj"><div>
      <h1>{channel.user_provided_name ? `${channel.user_provided_name} (${channel.number})` : shortName(name)}</h1>
      <p class="quiet">
        {[channel.user_provided_name && shortName(name), modeOf(channel), t("user {name}", { name: channel.user }), t("virtual host {name}", { name: channel.vhost })].filter(Boolean).join(", ")}
        {", "}<a href={link("connections", channel.connection_details.name)}>{t("view connection")}</a>
      </p>
    </div></div>
  </div>
);

const Gone = ({ names: [name] }) => <Missing list="#/channels" title={t("Channels")} name={shortName(name)}>{t("This channel is closed.")}</Missing>;

export const Channel = live(sources, ({ names, channel, query }) => {
  const stats = channel.message_stats;
  return (
    <div>
      <Head name={names[0]} channel={channel} />
      <Facts rows={[
        [t("Unacked"), number(channel.messages_unacknowledged)],
        [t("Prefetch"), channel.prefetch_count ? number(channel.prefetch_count) : t("no limit"), channel.prefetch_count ? t("per consumer") : ""],
        channel.global_prefetch_count ? [t("Channel prefetch"), number(channel.global_prefetch_count)] : null,
        [t("Unconfirmed"), number(channel.messages_unconfirmed)],
        channel.transactional ? [t("Uncommitted"), number(channel.messages_uncommitted), t("and {n} acks", { n: channel.acks_uncommitted })] : null,
        [t("Publish"), rate(rateOf(stats, "publish")), "/s"],
        [t("Deliver / get"), rate(rateOf(stats, "deliver_get")), "/s"],
        [t("Unroutable"), rate(rateOf(stats, "return_unroutable", "drop_unroutable")), "/s"],
      ]} />
      <Because consumers={channel.consumer_details} />
      <Charts channel={channel} span={spans[query.span] ? query.span : usualSpan} />
      <Consumers consumers={channel.consumer_details} isOfChannel />
    </div>
  );
}, { Gone });
