// SPDX-License-Identifier: Apache-2.0
// Who publishes to a queue or an exchange, and the way to his connection.
import { h } from "preact";
import { number, rate } from "../lib/format.js";
import { link } from "../lib/route.js";
import { rateOf } from "../lib/samples.js";
import { t } from "../lib/text.js";
import { ClientLink, Section } from "./basics.jsx";
import { exchangeLink, exchangeName } from "./bindings.jsx";

const MOST = 20;
// The rates of channels and of queues are measured at different moments.
const ROUGHLY = 0.8;

const speed = ({ stats }) => rateOf(stats, "publish");
const byChannel = (a, b) => a.channel_details.name.localeCompare(b.channel_details.name) || a.exchange.localeCompare(b.exchange);

const Row = ({ publisher, vhost, isOfExchange }) => {
  const { exchange, channel_details: channel } = publisher;
  return (
    <tr>
      <td class="name"><ClientLink connection={channel} href={link("connections", channel.connection_name)} /></td>
      {!isOfExchange && <td class="held titled" data-title={t("Via exchange")}><a href={exchangeLink(vhost, exchange)}>{exchangeName(exchange)}</a></td>}
      <td class="quiet">{channel.user}</td>
      <td class="num total rate">{rate(speed(publisher))}</td>
      <td class="pad"><a href={link("channels", channel.name)}>{t("Channel {n}", { n: channel.number })}</a></td>
    </tr>
  );
};

function tellNone(arriving, isOfExchange) {
  if (arriving > 0) return t("{n} messages/s arrive, but from no open channel. They may be dead letters, or come from a shovel, the HTTP API or short-lived connections.", { n: rate(arriving) });
  return isOfExchange ? t("No connected client has published to this exchange.") : t("No connected client is publishing to this queue.");
}

/* Props: publishers (the API's rows), vhost, arriving (messages per second), isOfExchange. The broker knows only where a channel's
 * last message went. When those channels do not account for what arrives, the "possible" ones are shown too. */
export function Publishers({ publishers, vhost, arriving, isOfExchange }) {
  const known = publishers.filter(({ possible }) => !possible);
  const isExplained = known.reduce((all, one) => all + speed(one), 0) >= arriving * ROUGHLY;
  const possible = isExplained ? [] : publishers.filter((one) => one.possible && speed(one) > 0);
  // Every queue is bound to the default exchange, so its publishers say least.
  const bound = possible.filter(({ exchange }) => exchange);
  const rows = [...known, ...(bound.length ? bound : possible)].sort((a, b) => speed(b) - speed(a) || byChannel(a, b));
  // The busiest are shown, in an order that does not change with each new rate.
  const shown = rows.slice(0, MOST).sort((a, b) => (speed(b) > 0) - (speed(a) > 0) || byChannel(a, b));
  return (
    <Section title={t("Publishers")} aside={(rows.length > 0 || !arriving) && number(rows.length)}>
      {!rows.length && <p class="empty">{tellNone(arriving, isOfExchange)}</p>}
      {rows.length > 0 && (
        <table class="cons fold">
          <thead><tr>
            <th>{t("Client")}</th>{!isOfExchange && <th>{t("Via exchange")}</th>}<th>{t("Username")}</th><th class="num">{t("Publish /s")}</th><th class="pad">{t("Channel")}</th>
          </tr></thead>
          <tbody>{shown.map((one) => <Row key={`${one.channel_details.name} ${one.exchange}`} publisher={one} vhost={vhost} isOfExchange={isOfExchange} />)}</tbody>
        </table>
      )}
      {rows.length > MOST && <p class="hint">{t("and {n} more", { n: rows.length - MOST })}</p>}
      {possible.length > 0 && <p class="hint">{t("These clients publish to an exchange that this queue is bound to. Some of their messages may go elsewhere.")}</p>}
    </Section>
  );
}
