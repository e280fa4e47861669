// SPDX-License-Identifier: Apache-2.0
// How fast connections, channels and queues come and go. Clients that connect for each message show here first.
import { Component, h } from "preact";
import { rate } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { rateOf, rates, sampleQuery, spans } from "../lib/samples.js";
import { t } from "../lib/text.js";
import { Section } from "./basics.jsx";
import { Chart, Key } from "./chart.jsx";

export const churnQuery = (span) => sampleQuery("node_stats", spans[span]);

// into, out: [title, the name of the counter]
function Turnover({ title, stats, span, into, out, children }) {
  const now = ([name, counter]) => `${name} ${rate(rateOf(stats, counter))}/s`;
  return (
    <Section title={title} aside={<Key into={now(into)} out={now(out)} />}>
      <Chart title={title} seconds={spans[span][0]} least={2}
        lines={[into, out].map(([name, counter]) => ({ title: name, samples: rates(stats[`${counter}_details`]) }))} />
      <p class="quiet">{children}</p>
    </Section>
  );
}

// `stats` is a node, or the churn_rates of the overview.
export const Churn = ({ stats, span }) => (
  <div class="three churn">
    <Turnover title={t("Connection churn")} stats={stats} span={span} into={[t("Opened"), "connection_created"]} out={[t("Closed"), "connection_closed"]}>
      {t("In total: {opened} opened, {closed} closed", { opened: stats.connection_created, closed: stats.connection_closed })}
    </Turnover>
    <Turnover title={t("Channel churn")} stats={stats} span={span} into={[t("Opened"), "channel_created"]} out={[t("Closed"), "channel_closed"]}>
      {t("In total: {opened} opened, {closed} closed", { opened: stats.channel_created, closed: stats.channel_closed })}
    </Turnover>
    <Turnover title={t("Queue churn")} stats={stats} span={span} into={[t("Created"), "queue_created"]} out={[t("Deleted"), "queue_deleted"]}>
      {t("In total: {created} created, {deleted} deleted, {declared} declared ({rate}/s)",
        { created: stats.queue_created, deleted: stats.queue_deleted, declared: stats.queue_declared, rate: rate(rateOf(stats, "queue_declared")) })}
    </Turnover>
  </div>
);

const OfAllNodes = live(({ span }) => ({ overview: `overview?${churnQuery(span)}` }), ({ overview, span }) => <Churn stats={overview.churn_rates} span={span} />);

// It asks for its samples only while it is open.
export class ClusterChurn extends Component {
  render({ span }, { isOpen }) {
    return (
      <details class="folded" onToggle={(e) => this.setState({ isOpen: e.target.open })}>
        <summary>{t("Churn statistics")}</summary>
        {isOpen && <OfAllNodes span={span} />}
      </details>
    );
  }
}
