// SPDX-License-Identifier: Apache-2.0
// Federation: whether its links run, and the upstreams.
import { h } from "preact";
import { path } from "../../lib/api.js";
import { live } from "../../lib/live.jsx";
import { t } from "../../lib/text.js";
import { ACK_MODE, Definitions, Place, sourcesOf, States } from "../../parts/bridges.jsx";

const KEYS = [{ key: "uri", title: "URI" }, ACK_MODE, { key: "max-hops", title: "Max hops", width: "h", isNumber: true }];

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
