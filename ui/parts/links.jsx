// SPDX-License-Identifier: Apache-2.0
// The sessions of a connection of AMQP 1.0, each with its links.
import { h } from "preact";
import { path } from "../lib/api.js";
import { number } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { link } from "../lib/route.js";
import { t } from "../lib/text.js";
import { Chip, Section } from "./basics.jsx";

function Row({ one, vhost }) {
  const address = one.source_address || one.target_address || <span class="quiet">{t("set per message")}</span>;
  return (
    <tr>
      <td class="name">{one.link_name}</td>
      <td class="held">{one.queue_name ? <a href={link("queues", vhost, one.queue_name)}>{address}</a> : address}</td>
      <td class="quiet time nowrap">{"source_address" in one ? t("To client") : t("From client")}</td>
      <td class="num total nowrap titled" data-title={t("Credit")}>{one.credit ? number(one.credit) : <Chip kind="watch">{t("No credit")}</Chip>}</td>
      <td class="num">{number(one.delivery_count)}</td>
    </tr>
  );
}

function Session({ session }) {
  const links = [...session.incoming_links, ...session.outgoing_links];
  return (
    <Section title={t("Links of channel {n}", { n: session.channel_number + 1 })} aside={number(links.length)}>
      {session.remote_incoming_window === 0 && <p class="hint">{t("The client's session window is closed, so it cannot receive messages.")}</p>}
      {links.length > 0 && (
        <table class="fold links">
          <thead><tr>
            <th>{t("Name")}</th><th>{t("Address")}</th><th>{t("Direction")}</th><th class="num">{t("Credit")}</th><th class="num">{t("Delivery count")}</th>
          </tr></thead>
          <tbody>{links.map((one) => <Row key={one.handle} one={one} vhost={session.vhost} />)}</tbody>
        </table>
      )}
    </Section>
  );
}

export const Links = live(
  ({ name }) => ({ sessions: path`connections/${name}/sessions` }),
  ({ sessions }) => <div>{sessions.map((session) => <Session key={session.channel_number} session={session} />)}</div>,
  { Gone: () => null },
);
