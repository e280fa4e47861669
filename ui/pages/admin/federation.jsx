// SPDX-License-Identifier: Apache-2.0
// Federation: whether its links run, and the upstreams.
import { h } from "preact";
import { path } from "../../lib/api.js";
import { live } from "../../lib/live.jsx";
import { t } from "../../lib/text.js";
import { ACK_MODE, Definitions, Place, sourcesOf, States } from "../../parts/bridges.jsx";

const KEYS = [
  { key: "uri", title: "URI" },
  ACK_MODE,
  { key: "max-hops", title: "Max hops", width: "h", isNumber: true },
  { key: "exchange", title: "Upstream exchange", width: "h", isRare: true },
  { key: "queue", title: "Upstream queue", width: "h", isRare: true },
  { key: "prefetch-count", title: "Prefetch", width: "h", isNumber: true, isRare: true },
  { key: "reconnect-delay", title: "Reconnect delay (s)", width: "h", isNumber: true, isRare: true },
  { key: "expires", title: "Expires (ms)", width: "h", isNumber: true, isRare: true },
  { key: "message-ttl", title: "Message TTL (ms)", width: "h", isNumber: true, isRare: true },
  { key: "queue-type", title: "Queue type", width: "h", choices: ["", "classic", "quorum"], isRare: true },
  { key: "consumer-tag", title: "Consumer tag", width: "h", isRare: true },
  { key: "trust-user-id", title: "Trust user-id", width: "h", isFlag: true, isRare: true },
];

const LINK_COLUMNS = [
  { title: "Type", draw: (row) => (row.type === "queue" ? t("Queue") : t("Exchange")) },
  { title: "Upstream", draw: (row) => <Place uri={row.uri} name={row.upstream} /> },
];

export const Federation = live(sourcesOf("federation-links", "federation-upstream"), ({ bridges, parameters, vhosts, refresh }) => (
  <div class="stack">
    <h1 class="sr">{t("Federation")}</h1>
    {bridges && <States title={t("Links")} empty={t("None. Add an upstream, then a policy that names it.")} rows={bridges} columns={LINK_COLUMNS}
      restartPath={(row) => path`federation-links/vhost/${row.vhost}/${row.id}/${row.node}/restart`} refresh={refresh} />}
    {parameters && <Definitions title={t("Upstreams")} add={t("Add upstream")} component="federation-upstream" rows={parameters} keys={KEYS} vhosts={vhosts}
      start={{}} columns={[{ title: "URI", draw: (row) => <Place uri={row.value.uri} /> }]} refresh={refresh} />}
  </div>
));
