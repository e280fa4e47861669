// SPDX-License-Identifier: Apache-2.0
// One connection: who it is, what it sends and gets, its channels, and its end.
import { Component, h } from "preact";
import { path, remove } from "../lib/api.js";
import { bytes, duration, number, time } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { go, link } from "../lib/route.js";
import { rateOf, rates, sampleQuery, spans, sum, usualSpan } from "../lib/samples.js";
import { may } from "../lib/store.js";
import { t } from "../lib/text.js";
import { address, clientName, Facts, Missing, Rate, Section } from "../parts/basics.jsx";
import { Chart, Key, SpanChoice } from "../parts/chart.jsx";
import { Dialog } from "../parts/dialog.jsx";
import { Field } from "../parts/form.jsx";
import { Mark } from "../parts/icons.jsx";
import { StreamClients } from "../parts/streams.jsx";
import { Links } from "../parts/links.jsx";
import { act } from "../parts/tray.jsx";
import { ChannelState, modeOf } from "./channels.jsx";
import { client, isDirect, received, sent } from "./connections.jsx";

// ---- its end ----

class Close extends Component {
  constructor(props) {
    super(props);
    this.state = { reason: "" };
    this.submit = this.submit.bind(this);
  }

  async submit(event) {
    event.preventDefault();
    const { connection } = this.props;
    const headers = this.state.reason ? { "X-Reason": this.state.reason } : {};
    if (await act(() => remove(path`connections/${connection.name}`, headers), t("Closed {name}", { name: address(connection) }))) go("#/connections");
  }

  render({ connection, onClose }, { reason }) {
    return (
      <Dialog class="form form-inline" onSubmit={this.submit} onClose={onClose}>
        <Field title={t("Reason")} value={reason} hint={t("Sent to the client. Many clients reconnect immediately.")}
          onInput={(text) => this.setState({ reason: text })} autocomplete="off" />
        <div class="bar">
          <button class="btn danger">{t("Close connection with {n} {n:channel|channels}", { n: connection.channels })}</button>
          <button type="button" class="btn plain" onClick={onClose}>{t("Cancel")}</button>
        </div>
      </Dialog>
    );
  }
}

class Head extends Component {
  render({ connection }, { isClosing }) {
    const open = (on) => () => this.setState({ isClosing: on });
    const words = [
      clientName(connection) && address(connection), connection.protocol, client(connection),
      connection.user && !(isDirect(connection) && connection.user === "none") && t("user {name}", { name: connection.user }), connection.vhost && t("virtual host {name}", { name: connection.vhost }),
      connection.node && t("node {name}", { name: connection.node }),
    ];
    return (
      <div>
        <div class="obj">
          <div><h1>{clientName(connection) || address(connection)}</h1><p class="quiet">{words.filter(Boolean).join(", ")}</p></div>
          {may.administer() && !isClosing && <div class="acts"><button class="btn" onClick={open(true)}>{t("Close connection")}</button></div>}
        </div>
        {isClosing && <Close connection={connection} onClose={open(false)} />}
      </div>
    );
  }
}

// ---- why it stands still ----

const STOPS = {
  blocked: ["need", "The broker has stopped reading from this connection.", "It published while a node was low on memory or disk. It resumes when the alarm clears."],
  blocking: ["watch", "This connection will be blocked when it next publishes.", "A node is low on memory or disk."],
  flow: ["watch", "This connection is under flow control.", "It is publishing faster than its queues can accept messages."],
};
const BLOCKED_AMQP10 = ["need", "This connection cannot publish: its sending links get no credit.", "A node is low on memory or disk. Receivers are not affected."];

const isAmqp10 = (connection) => "container_id" in connection;

function Because({ connection }) {
  const stop = isAmqp10(connection) && connection.state === "blocked" ? BLOCKED_AMQP10 : STOPS[connection.state];
  if (!stop) return null;
  const since = connection.blocked_since ? t("Since {time}.", { time: time(connection.blocked_since) }) : "";
  return <div class="because"><Mark kind={stop[0]} /><p class="why"><strong>{t(stop[1])}</strong> {t(stop[2])} {since}</p></div>;
}

// ---- charts ----

function Charts({ connection, channels, span }) {
  const seconds = spans[span][0];
  const all = (name) => sum(...channels.map(({ message_stats: stats }) => rates((stats || {})[`${name}_details`])));
  const messages = (
    <Section title={t("Message rates")} aside={<Key into={t("Publish")} out={t("Deliver / get")} />} end={<SpanChoice span={span} />}>
      <Chart title={t("Message rates")} seconds={seconds} lines={[
        { title: t("Publish"), samples: all("publish") },
        { title: t("Deliver / get"), samples: all("deliver_get") },
      ]} />
    </Section>
  );
  return isDirect(connection) ? messages : (
    <div class="two">
      <Section title={t("Bytes per second")} aside={<Key into={t("From client")} out={t("To client")} />}>
        <Chart title={t("Bytes per second")} seconds={seconds} lines={[
          { title: t("From client"), samples: rates(connection.recv_oct_details) },
          { title: t("To client"), samples: rates(connection.send_oct_details) },
        ]} />
      </Section>
      {messages}
    </div>
  );
}

// ---- channels and client ----

const Channels = ({ channels }) => (
  <Section title={t("Channels")} aside={number(channels.length)}>
    {!channels.length && <p class="empty">{t("No open channels.")}</p>}
    {channels.length > 0 && (
      <table class="fold cons">
        <thead><tr>
          <th>{t("Channel")}</th><th>{t("State")}</th><th>{t("Mode")}</th><th class="num">{t("Unacked")}</th><th class="num">{t("Unconfirmed")}</th>
          <th class="num">{t("Publish /s")}</th><th class="num">{t("Deliver / get /s")}</th><th class="num">{t("Ack /s")}</th>
        </tr></thead>
        <tbody>
          {channels.map((channel) => (
            <tr key={channel.number}>
              <td class="name"><a href={link("channels", channel.name)}>{t("Channel {n}", { n: channel.number })}</a></td>
              <td class="held"><ChannelState channel={channel} /></td>
              <td class="quiet">{modeOf(channel)}</td>
              <td class="num">{number(channel.messages_unacknowledged)}</td>
              <td class="num">{number(channel.messages_unconfirmed)}</td>
              <td class="num"><Rate value={rateOf(channel.message_stats, "publish")} /></td>
              <td class="num"><Rate value={rateOf(channel.message_stats, "deliver_get")} /></td>
              <td class="num"><Rate value={rateOf(channel.message_stats, "ack")} /></td>
            </tr>
          ))}
        </tbody>
      </table>
    )}
  </Section>
);

// What the client says of itself; what it can do comes last.
function Client({ connection }) {
  const { capabilities, ...properties } = connection.client_properties || {};
  const able = Object.keys(capabilities || {}).filter((name) => capabilities[name]);
  const rows = [
    ...Object.entries(properties).map(([name, value]) => [name.replace(/_/g, " "), typeof value === "object" ? JSON.stringify(value) : String(value)]),
    able.length && [t("capabilities"), able.join(", ").replace(/_/g, " ")],
    [t("container id"), connection.container_id],
    [t("auth mechanism"), connection.auth_mechanism],
    connection.frame_max && [t("max frame size"), bytes(connection.frame_max)],
    !isDirect(connection) && [t("max channels"), number(connection.channel_max)],
    connection.ssl && [t("TLS"), [connection.ssl_protocol, connection.ssl_cipher].filter(Boolean).join(", ") || t("yes")],
    connection.peer_cert_subject && [t("certificate"), connection.peer_cert_subject],
  ];
  return (
    <Section title={t("Client")}>
      <dl class="props">{rows.filter((row) => row && row[1]).map(([name, value]) => [<dt>{name}</dt>, <dd>{value}</dd>])}</dl>
    </Section>
  );
}

// ---- the whole ----

function sources({ names: [name], query }) {
  const span = spans[query.span] || spans[usualSpan];
  return {
    connection: path`connections/${name}` + `?${sampleQuery("data_rates", span)}`,
    channels: path`connections/${name}/channels` + `?${sampleQuery("msg_rates", span)}`,
  };
}

const Gone = ({ names: [name] }) => (
  <Missing list="#/connections" title={t("Connections")} name={name.replace(/ ->.*/, "")}>{t("This connection is closed.")}</Missing>
);

export const Connection = live(sources, ({ connection, channels, query }) => (
  <div>
    <p class="crumb"><a href="#/connections">{t("Connections")}</a></p>
    <Head connection={connection} />
    <Facts rows={[
      ...(isDirect(connection) ? [] : [
        [t("From client"), bytes(received(connection)), "/s"],
        [t("To client"), bytes(sent(connection)), "/s"],
        [t("Send buffer"), bytes(connection.send_pend)],
      ]),
      [t("Channels"), number(connection.channels)],
      [t("Heartbeat"), connection.timeout ? duration(connection.timeout) : t("off")],
      [t("Connected since"), time(connection.connected_at)],
    ]} />
    <Because connection={connection} />
    <Charts connection={connection} channels={channels} span={spans[query.span] ? query.span : usualSpan} />
    {connection.protocol === "stream" && connection.vhost ? <div class="nested"><StreamClients connection={connection} /></div> : <Channels channels={channels} />}
    {isAmqp10(connection) && <div class="nested"><Links name={connection.name} /></div>}
    <Client connection={connection} />
  </div>
), { Gone });

// At RabbitMQ's address #/stream/connections/VHOST/NAME.
export const StreamConnection = ({ names, query }) => <Connection names={names.slice(2)} query={query} />;
