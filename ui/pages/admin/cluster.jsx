// SPDX-License-Identifier: Apache-2.0
// The cluster's name, and its nodes.
import { h } from "preact";
import { put } from "../../lib/api.js";
import { live } from "../../lib/live.jsx";
import { may } from "../../lib/store.js";
import { t } from "../../lib/text.js";
import { Section } from "../../parts/basics.jsx";
import { Nodes, ResetStatistics } from "../../parts/nodes.jsx";
import { Entry, RequestForm } from "../../parts/request_form.jsx";

const Name = ({ cluster, refresh }) => (
  <Section title={t("Cluster")}>
    {may.administer() ? (
      <div class="short">
        <RequestForm start={cluster} needs={{ name: t("Enter a name") }} send={({ name }) => put("cluster-name", { name })} button={t("Rename")}
          done={({ name }) => t("Renamed the cluster to {name}", { name })} onDone={refresh}>
          <Entry name="name" title={t("Name")} hint={t("Sent to clients and shown at the top of this page.")} />
        </RequestForm>
      </div>
    ) : <p>{cluster.name}</p>}
  </Section>
);

export const Cluster = live(() => ({ cluster: "cluster-name", nodes: may.monitor() ? "nodes" : null }), ({ cluster, nodes, refresh }) => (
  <div class="stack">
    <h1 class="sr">{t("Cluster")}</h1>
    <Name cluster={cluster} refresh={refresh} />
    {nodes && <Nodes nodes={nodes} end={<ResetStatistics />} />}
  </div>
));
