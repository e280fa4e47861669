// SPDX-License-Identifier: Apache-2.0
// The list of all connections, and that of the stream protocol's.
import { h } from "preact";
import { path } from "../lib/api.js";
import { inVhost } from "../lib/chosen_vhost.js";
import { bytes, time } from "../lib/format.js";
import { go, link } from "../lib/route.js";
import { may, state } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Chip, ClientLink, Count, yesNo } from "../parts/basics.jsx";
import { List } from "../parts/list.jsx";

export const received = (connection) => (connection.recv_oct_details || {}).rate || 0;
export const sent = (connection) => (connection.send_oct_details || {}).rate || 0;
export const client = ({ client_properties: { product, version } = {} }) => [product, version].filter(Boolean).join(" ");

// Shovels and federation links reach their own broker without a socket, so no bytes tell whether they are busy.
export const isDirect = (connection) => !connection.peer_port;

const STOPS = { blocked: ["need", "blocked"], blocking: ["watch", "blocking"], flow: ["watch", "flow control"] };

export function ConnectionState({ connection }) {
  const [kind, stop] = STOPS[connection.state] || [];
  if (stop) return <Chip kind={kind}>{t(stop)}</Chip>;
  const isIdle = connection.state === "running" && !isDirect(connection) && !received(connection) && !sent(connection);
  return isIdle ? <span class="zero">{t("idle")}</span> : <span class="quiet">{t(connection.state)}</span>;
}

const speed = (read) => (connection) => (isDirect(connection) ? null : read(connection) >= 0.5 ? bytes(read(connection)) : <span class="zero">0</span>);

const overview = "Overview";
const details = "Details";
const network = "Network, per second";
const columns = [
  { name: "name", title: "Name", group: overview, sort: "name", fold: "name", 
    draw: (c) => <ClientLink connection={c} href={link("connections", c.name)} /> },
  { name: "vhost", title: "Virtual host", group: overview, sort: "vhost", width: 148, isExtra: true, draw: (c) => c.vhost },
  { name: "node", title: "Node", group: overview, sort: "node", width: 148, isExtra: true, draw: (c) => c.node },
  { name: "user", title: "Username", group: overview, sort: "user", width: 148, goes: 3, draw: (c) => c.user },
  { name: "state", title: "State", group: overview, sort: "state", width: 148, fold: "held", draw: (c) => <ConnectionState connection={c} /> },
  { name: "protocol", title: "Protocol", group: details, sort: "protocol", width: 148, isQuiet: true, goes: 2, draw: (c) => c.protocol },
  { name: "client", title: "Client", group: details, width: 232, isQuiet: true, goes: 2, draw: client },
  { name: "tls", title: "TLS", group: details, sort: "ssl", width: 84, isExtra: true, draw: (c) => yesNo(c.ssl) },
  { name: "mechanism", title: "Auth mechanism", group: details, sort: "auth_mechanism", width: 148, isExtra: true, draw: (c) => c.auth_mechanism },
  { name: "channels", title: "Channels", group: details, isNumber: true, sort: "channels", width: 92, goes: 3, draw: (c) => <Count value={c.channels} /> },
  { name: "from", title: "From client", group: network, isNumber: true, sort: "recv_oct_details.rate", width: 104, isRate: true, fold: "total",
    draw: speed(received) },
  { name: "to", title: "To client", group: network, isNumber: true, sort: "send_oct_details.rate", width: 92, isRate: true, fold: "chg",
    draw: speed(sent) },
  { name: "heartbeat", title: "Heartbeat", group: network, isNumber: true, sort: "timeout", width: 92, isExtra: true,
    draw: (c) => (c.timeout ? t("{n} s", { n: c.timeout }) : t("off")) },
  { name: "since", title: "Connected at", group: network, isNumber: true, sort: "connected_at", width: 148, isExtra: true, draw: (c) => time(c.connected_at) },
];

const Nobody = () => (
  <div>
    <h2 class="sr">{t("None")}</h2>
    <p class="empty">{may.monitor() ? t("No client is connected.") : t("You have no open connections.")} {t("The overview lists the ports to connect to.")} <a href="#/">{t("Overview")}</a></p>
  </div>
);

const Kinds = ({ isStream }) => (
  <div class="views" role="group" aria-label={t("Protocol")}>
    <button aria-pressed={String(!isStream)} onClick={() => go("#/connections")}>{t("All")}</button>
    <button aria-pressed={String(Boolean(isStream))} onClick={() => go("#/stream/connections")}>{t("Stream connections")}</button>
  </div>
);

export const Connections = ({ query }) => (
  <div>
    <h1 class="sr">{t("Connections")}</h1>
    <List name="connections" where={() => (state.vhost ? path`vhosts/${state.vhost}/connections` : "connections")} columns={columns} query={query}
      keyOf={(connection) => connection.pid} usual={{ sort: "name", up: "1" }} views={() => <Kinds />} empty={() => <Nobody />} />
  </div>
);

const streamColumns = columns.filter(({ name }) => name !== "protocol" && name !== "channels");

export const StreamConnections = ({ query }) => (
  <div>
    <h1 class="sr">{t("Stream connections")}</h1>
    <List name="stream-connections" where={() => inVhost("stream/connections")} columns={streamColumns}
      query={query} keyOf={(connection) => connection.pid} usual={{ sort: "name", up: "1" }} views={() => <Kinds isStream />}
      none={({ name }) => (name ? t("No name contains “{name}”.", { name }) : t("No stream protocol client is connected."))} />
  </div>
);
