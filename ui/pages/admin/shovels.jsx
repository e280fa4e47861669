// SPDX-License-Identifier: Apache-2.0
// Shovels: whether they run, and their definitions.
import { h } from "preact";
import { path } from "../../lib/api.js";
import { live } from "../../lib/live.jsx";
import { t } from "../../lib/text.js";
import { ACK_MODE, Definitions, Place, sourcesOf, States } from "../../parts/bridges.jsx";

const PROTOCOLS = ["", "amqp091", "amqp10", "local"];
const KEYS = [
  { key: "src-uri", title: "Source URI" },
  { key: "src-queue", title: "Source queue" },
  { key: "dest-uri", title: "Destination URI" },
  { key: "dest-queue", title: "Destination queue" },
  ACK_MODE,
  { key: "src-prefetch-count", title: "Prefetch", width: "h", isNumber: true },
  { key: "src-exchange", title: "Source exchange", width: "h", isRare: true },
  { key: "src-exchange-key", title: "Source routing key", width: "h", isRare: true },
  { key: "dest-exchange", title: "Destination exchange", width: "h", isRare: true },
  { key: "dest-exchange-key", title: "Destination routing key", width: "h", isRare: true },
  { key: "src-protocol", title: "Source protocol", width: "h", choices: PROTOCOLS, isRare: true },
  { key: "src-address", title: "Source address", width: "h", isRare: true },
  { key: "dest-protocol", title: "Destination protocol", width: "h", choices: PROTOCOLS, isRare: true },
  { key: "dest-address", title: "Destination address", width: "h", isRare: true },
  { key: "reconnect-delay", title: "Reconnect delay (s)", width: "h", isNumber: true, isRare: true },
  { key: "src-delete-after", title: "Delete after", width: "h", offered: ["never", "queue-length"], mayBeNumber: true, isRare: true },
  { key: "dest-add-forward-headers", title: "Add forwarding headers", width: "h", isFlag: true, isRare: true },
];

const ends = (read) => [{ title: "Source", end: "src" }, { title: "Destination", end: "dest" }].map(({ title, end }) => (
  { title, draw: (row) => <Place uri={read(row, end, "uri")} name={read(row, end, "queue") || read(row, end, "exchange") || read(row, end, "address")} /> }
));

export const Shovels = live(sourcesOf("shovels", "shovel"), ({ bridges, parameters, vhosts, refresh }) => (
  <div class="stack">
    <h1 class="sr">{t("Shovels")}</h1>
    {bridges && <States title={t("Shovels")} empty={t("None. A shovel moves the messages of a queue to another queue or broker.")} rows={bridges}
      columns={ends((row, end, key) => row[`${end}_${key}`])} refresh={refresh}
      restartPath={(row) => path`shovels/vhost/${row.vhost || vhosts[0].name}/${row.name}/restart`} />}
    {parameters && <Definitions title={t("Dynamic shovels")} add={t("Add shovel")} component="shovel" rows={parameters} keys={KEYS} vhosts={vhosts}
      start={{ "src-uri": "amqp://", "dest-uri": "amqp://" }} columns={ends((row, end, key) => row.value[`${end}-${key}`])} refresh={refresh} />}
  </div>
));
