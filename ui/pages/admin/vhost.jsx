// SPDX-License-Identifier: Apache-2.0
// One virtual host.
import { h } from "preact";
import { patch, path, put, remove } from "../../lib/api.js";
import { number, rate } from "../../lib/format.js";
import { live } from "../../lib/live.jsx";
import { go, link } from "../../lib/route.js";
import { levels, rateOf, rates, sampleQuery, spans } from "../../lib/samples.js";
import { may, set } from "../../lib/store.js";
import { t } from "../../lib/text.js";
import { readNumber } from "../../lib/units.js";
import { Facts, Missing, Section } from "../../parts/basics.jsx";
import { Chart } from "../../parts/chart.jsx";
import { Danger } from "../../parts/danger.jsx";
import { Entry, RequestForm } from "../../parts/request_form.jsx";
import { act } from "../../parts/tray.jsx";
import { VhostUsage } from "../../parts/vhost_usage.jsx";
import { Permissions, TopicPermissions } from "./permissions.jsx";
import { fields } from "./vhosts.jsx";

const LIMITS = ["max-connections", "max-queues", "max-bytes"];
const SPAN = spans["10m"];

const Charts = ({ vhost }) => (
  <div class="two">
    <Section title={t("Queued messages")}>
      <Chart title={t("Queued messages")} seconds={SPAN[0]} lines={[{ title: t("messages"), samples: levels(vhost.messages_details) }]} />
    </Section>
    <Section title={t("Message rates")} end={<span><span class="key"><i />{t("Publish")}</span> <span class="key o"><i />{t("Deliver")}</span></span>}>
      <Chart title={t("Message rates")} seconds={SPAN[0]} lines={[
        { title: t("Publish"), samples: rates((vhost.message_stats || {}).publish_details) },
        { title: t("Deliver"), samples: rates((vhost.message_stats || {}).deliver_get_details) },
      ]} />
    </Section>
  </div>
);

async function deleteVhost({ name }) {
  if (await act(() => remove(path`vhosts/${name}`), t("Deleted {name}", { name }))) {
    set({ vhost: "" });
    go("#/vhosts");
  }
}

const trace = ({ name, tracing }, refresh) =>
  act(() => patch(path`vhosts/${name}`, { tracing: !tracing }),
    tracing ? t("Stopped tracing {name}", { name }) : t("Copies of its messages go to the exchange amq.rabbitmq.trace")).then(refresh);

function tellLoss({ queues: n, messages: m }) {
  if (m === null) return t("Delete with an unknown number of messages");
  return n || m ? t("Delete {n} {n:queue|queues} with {m} {m:message|messages}", { n, m }) : t("Delete permanently");
}

const Actions = ({ vhost, contents, refresh }) => (
  <div class="acts">
    <button class="btn" onClick={() => trace(vhost, refresh)}>{vhost.tracing ? t("Stop tracing") : t("Start tracing")}</button>
    <Danger title={t("Delete")} disabled={vhost.protected_from_deletion} onClick={() => deleteVhost(vhost)}
      loss={tellLoss(contents)} onArm={refresh} />
  </div>
);

// One by one, so that limits that this form does not have stay.
async function saveLimits(name, values) {
  for (const limit of LIMITS) {
    const where = path`vhost-limits/${name}/${limit}`;
    if (values[limit].trim()) await put(where, { value: readNumber(values[limit]) });
    else await remove(where);
  }
}

const checkLimits = (values) =>
  Object.fromEntries(LIMITS.filter((limit) => values[limit].trim() && !(readNumber(values[limit]) >= 0)).map((limit) => [limit, t("Enter a number, or leave it empty")]));

const Properties = ({ vhost, limits, refresh }) => (
  <div class="three">
    <Section title={t("Properties")}>
      <RequestForm isOneOfMany start={{ description: vhost.description, tags: vhost.tags.join(", "), default_queue_type: vhost.default_queue_type, protected_from_deletion: vhost.protected_from_deletion }}
        send={(values) => patch(path`vhosts/${vhost.name}`, values)} done={() => t("Saved {name}", vhost)} button={t("Save")} onDone={refresh}>{fields()}</RequestForm>
    </Section>
    <Section title={t("Limits")}>
      <RequestForm isOneOfMany start={Object.fromEntries(LIMITS.map((limit) => [limit, String(((limits[0] || {}).value || {})[limit] ?? "")]))} check={checkLimits}
        send={(values) => saveLimits(vhost.name, values)} done={() => t("Saved the limits for {name}", vhost)} button={t("Save limits")} onDone={refresh}>
        <Entry name="max-connections" width="h" title={t("Connections")} inputmode="numeric" placeholder={t("no limit")} />
        <Entry name="max-queues" width="h" title={t("Queues")} inputmode="numeric" placeholder={t("no limit")} />
        <Entry name="max-bytes" width="h" title={t("Bytes on each node")} inputmode="numeric" placeholder={t("no limit")} />
      </RequestForm>
    </Section>
  </div>
);

const sources = ({ names: [name] }) => ({
  vhost: `${path`vhosts/${name}`}?${sampleQuery("lengths", SPAN)}&${sampleQuery("msg_rates", SPAN)}`,
  contents: may.monitor() ? path`vhosts/${name}/contents` : null,
  queues: may.monitor() ? null : `${path`queues/${name}`}?page=1&page_size=1&columns=name`,
  limits: path`vhost-limits/${name}`,
  usage: path`vhost-usage/${name}`,
  permissions: may.administer() ? path`vhosts/${name}/permissions` : null,
  topics: may.administer() ? path`vhosts/${name}/topic-permissions` : null,
  users: may.administer() ? "users?columns=name&sort=name" : null,
});

const Gone = ({ names: [name] }) => <Missing list="#/vhosts" title={t("Virtual hosts")} name={name}>{t("There is no virtual host {name}.", { name })}</Missing>;

export const Vhost = live(sources, ({ vhost, contents, queues, limits, usage, permissions, topics, users, refresh }) => {
  const { name, description, message_stats: stats } = vhost; // no stats before the first message
  const rights = users && { other: "user", owner: { vhost: name }, names: users.map((user) => user.name), refresh };
  return (
    <div class="stack">
      <p class="crumb"><a href="#/vhosts">{t("Virtual hosts")}</a></p>
      <div class="obj">
        <div>
          <h1>{name}</h1>
          <p class="quiet">{[description, vhost.protected_from_deletion && t("Protected from deletion"), vhost.tracing && t("Tracing is on, which reduces throughput")].filter(Boolean).join(" · ")}</p>
        </div>
        {may.administer() && <Actions vhost={vhost} contents={contents} refresh={refresh} />}
      </div>
      <Facts rows={[
        [t("Queues"), <a href={link("queues")} onClick={() => set({ vhost: name })}>{number(contents ? contents.queues : queues.total_count)}</a>],
        [t("Ready"), number(vhost.messages_ready || 0)],
        [t("Unacked"), number(vhost.messages_unacknowledged || 0)],
        [t("Publish"), rate(rateOf(stats, "publish")), "/s"],
        [t("Deliver / get"), rate(rateOf(stats, "deliver_get")), "/s"],
        [t("Ack"), rate(rateOf(stats, "ack")), "/s"],
      ]} />
      <VhostUsage rows={usage} />
      <Charts vhost={vhost} />
      {rights && <Permissions {...rights} rows={permissions} />}
      {rights && <TopicPermissions {...rights} rows={topics} />}
      {rights && <Properties vhost={vhost} limits={limits} refresh={refresh} />}
    </div>
  );
}, { Gone });
