// SPDX-License-Identifier: Apache-2.0
// One exchange: what passes it, where it goes, and a message to try that.
import { Component, h } from "preact";
import { get, path, remove } from "../lib/api.js";
import { number, rate } from "../lib/format.js";
import { live, optional } from "../lib/live.jsx";
import { permits } from "../lib/rights.js";
import { go, link } from "../lib/route.js";
import { rateOf, rates, sampleQuery, spans, usualSpan } from "../lib/samples.js";
import { t } from "../lib/text.js";
import { Facts, Lacks, Missing, Section } from "../parts/basics.jsx";
import { Bindings, bindingSources, exchangeName } from "../parts/bindings.jsx";
import { Chart, Key, SpanChoice } from "../parts/chart.jsx";
import { Danger } from "../parts/danger.jsx";
import { DelayedMessages } from "../parts/delayed_messages.jsx";
import { Mark } from "../parts/icons.jsx";
import { Publish } from "../parts/publish.jsx";
import { Publishers } from "../parts/publishers.jsx";
import { act } from "../parts/tray.jsx";

function tellLoss({ name, type, messages_delayed: n }, bindings) {
  if (type === "x-delayed-message" && n === undefined) return t("Delete with an unknown number of messages");
  if (n) return t("Delete with {n} {n:message|messages}", { n });
  return bindings ? t("Delete with {n} {n:binding|bindings}", { n: bindings }) : t("Delete {name}", { name });
}

// Queues and exchanges that name the exchange have no binding to it, but their messages are lost without it.
const tellDependents = ({ queues, exchanges }) => [
  queues > 0 && t("{n} {n:queue sends its|queues send their} dead letters here", { n: queues }),
  exchanges > 0 && t("{n} {n:exchange sends its|exchanges send their} unroutable messages here", { n: exchanges }),
].filter(Boolean);

// Counting the dependents is costly, so it is done only at the first click.
class DeleteButton extends Component {
  render({ exchange, count, refresh, ...rest }, { dependents = {} }) {
    const read = () => get(path`exchanges/${exchange.vhost}/${exchange.name}` + "?dependents=true").then((row) => this.setState({ dependents: row.dependents }), () => {});
    const loss = [tellLoss(exchange, count), ...tellDependents(dependents)].join(". ");
    return <Danger title={t("Delete")} loss={loss} onArm={() => Promise.all([refresh(), read()])} {...rest} />;
  }
}

const words = (exchange) => [
  exchange.type,
  exchange.durable ? t("durable") : t("transient"),
  exchange.auto_delete && t("auto-delete"),
  exchange.internal && t("internal"),
  t("virtual host {name}", { name: exchange.vhost }),
  ...Object.entries(exchange.arguments).map(([name, value]) => `${name}: ${typeof value === "object" ? JSON.stringify(value) : value}`),
].filter(Boolean).join(", ");

// RabbitMQ's own cannot be deleted.
const isBuiltIn = ({ name }) => name === "" || name.startsWith("amq.");

function Head({ exchange, count, refresh }) {
  const drop = async () => {
    if (await act(() => remove(path`exchanges/${exchange.vhost}/${exchange.name}`), t("Deleted {name}", { name: exchange.name }))) go("#/exchanges");
  };
  const mayDrop = permits("configure", exchange.vhost, exchange.name);
  const maySend = permits("write", exchange.vhost, exchange.name || "amq.default");
  return (
    <div class="obj">
      <div>
        <h1>{exchangeName(exchange.name)}</h1>
        <p class="quiet">{words(exchange)}{exchange.policy && <span>, {t("policy {name}", { name: <a href={link("policies", exchange.vhost, exchange.policy)}>{exchange.policy}</a> })}</span>}</p>
        <Lacks actions={[[maySend, t("Publish message")], [mayDrop || isBuiltIn(exchange), t("Delete")]]} />
      </div>
      {!isBuiltIn(exchange) && (
        <div class="acts">
          <DeleteButton exchange={exchange} count={count} refresh={refresh} disabled={!mayDrop} onClick={drop} />
        </div>
      )}
    </div>
  );
}

// These keep messages for later, or drop those that came before.
const KEEPS = ["x-delayed-message", "x-message-deduplication"];

// Messages come, and no queue gets any.
function Loss({ exchange }) {
  const [into, out] = [rateOf(exchange.message_stats, "publish_in"), rateOf(exchange.message_stats, "publish_out")];
  if (into < 0.05 || out > 0 || KEEPS.includes(exchange.type)) return null;
  return (
    <div class="because">
      <Mark kind="need" />
      <p class="why"><strong>{t("These messages reach no queue.")}</strong> {t("{n}/s match no binding. Test a routing key below.", { n: rate(into) })}</p>
    </div>
  );
}

const Rates = ({ exchange, span }) => {
  const stats = exchange.message_stats || {};
  const lines = [{ title: t("Incoming"), samples: rates(stats.publish_in_details) }, { title: t("Outgoing"), samples: rates(stats.publish_out_details) }];
  return (
    <Section title={t("Message rates")} end={<SpanChoice span={span} />}
      aside={<Key into={t("Incoming")} out={t("Outgoing")} />}>
      <Chart title={t("Message rates")} seconds={spans[span][0]} lines={lines} />
    </Section>
  );
};

function sources({ names: [vhost, name], query }) {
  const span = spans[query.span] || spans[usualSpan];
  return {
    exchange: path`exchanges/${vhost}/${name}` + `?${sampleQuery("msg_rates", span)}`,
    publishers: optional(path`exchanges/${vhost}/${name}/publishers`),
    ...bindingSources("exchange", vhost, name, query),
  };
}

const Gone = ({ names: [vhost, name] }) => (
  <Missing list="#/exchanges" title={t("Exchanges")} name={name}>{t("There is no exchange {name} in virtual host {vhost}.", { name, vhost })}</Missing>
);

export const Exchange = live(sources, ({ exchange, publishers = exchange.incoming, into, outOf, query, refresh }) => {
  const count = into ? into.total_count + outOf.total_count : 0;
  return (
    <div>
      <p class="crumb"><a href="#/exchanges">{t("Exchanges")}</a></p>
      <Head exchange={exchange} count={count} refresh={refresh} />
      <Facts rows={[
        [t("Incoming"), rate(rateOf(exchange.message_stats, "publish_in")), "/s"],
        [t("Outgoing"), rate(rateOf(exchange.message_stats, "publish_out")), t("/s to queues")],
        exchange.messages_delayed !== undefined && [t("Delayed"), number(exchange.messages_delayed)],
        outOf && [t("Outgoing bindings"), number(outOf.total_count)],
        into && [t("Incoming bindings"), number(into.total_count)],
      ]} />
      <Loss exchange={exchange} />
      <Rates exchange={exchange} span={spans[query.span] ? query.span : usualSpan} />
      <Publishers publishers={publishers} vhost={exchange.vhost} arriving={rateOf(exchange.message_stats, "publish_in")} isOfExchange />
      {outOf ? <Bindings kind="exchange" object={exchange} into={into} outOf={outOf} query={query} refresh={refresh} />
        : <Section title={t("Bindings")}><p class="quiet">{t("Every queue is bound to this exchange by its own name. That cannot be changed.")}</p></Section>}
      {exchange.messages_delayed > 0 && <DelayedMessages queue={exchange} isExchange refresh={refresh} />}
      {!exchange.internal && permits("write", exchange.vhost, exchange.name || "amq.default") && (
        <Section title={t("Publish a message")} aside={t("The routing preview updates as you type.")}>
          <Publish vhost={exchange.vhost} exchange={exchange.name} />
        </Section>
      )}
    </div>
  );
}, { Gone });
