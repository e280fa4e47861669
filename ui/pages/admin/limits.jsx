// SPDX-License-Identifier: Apache-2.0
// How much virtual hosts and users may have.
import { h } from "preact";
import { create, path, remove } from "../../lib/api.js";
import { inVhost, isInVhost } from "../../lib/chosen_vhost.js";
import { live } from "../../lib/live.jsx";
import { link } from "../../lib/route.js";
import { may } from "../../lib/store.js";
import { t } from "../../lib/text.js";
import { readNumber } from "../../lib/units.js";
import { Count } from "../../parts/basics.jsx";
import { Entry } from "../../parts/request_form.jsx";
import { EditableList } from "../../parts/editable_list.jsx";
import { VhostUsage } from "../../parts/vhost_usage.jsx";

const KINDS = {
  vhost: { title: "Virtual host limits", whom: "Virtual host", limits: [["max-connections", "Connections"], ["max-queues", "Queues"], ["max-bytes", "Bytes on each node"], ["max-publish-rate", "Publishes per second"]],
    empty: "No virtual host has a limit.", add: "Limit a virtual host" },
  user: { title: "User limits", whom: "User", limits: [["max-connections", "Connections"], ["max-channels", "Channels"], ["max-publish-rate", "Publishes per second"]],
    empty: "No user has a limit.", add: "Limit a user" },
};

const drawLimit = (value) => (value === undefined || value < 0 ? <span class="zero">{t("no limit")}</span> : <Count value={value} />);
const hasLimits = ({ value }) => Object.values(value).some((limit) => limit >= 0);

/* Rows are {vhost or user, value: {limit: number}}; a form has the limits as texts beside the name. */
function LimitsOf({ kind, rows, names, refresh }) {
  const { title, whom, limits, empty, add } = KINDS[kind];
  const shown = rows.filter(hasLimits);
  const free = names.filter((name) => !shown.some((row) => row[kind] === name));
  const toForm = (row) => ({ [kind]: row[kind], ...Object.fromEntries(limits.map(([name]) => [name, row.value[name] >= 0 ? String(row.value[name]) : ""])) });
  // An empty field of a new row clears nothing: somebody else may have set that limit meanwhile.
  const save = async (values, put) => {
    for (const [name] of limits) {
      const where = path`${`${kind}-limits`}/${values[kind]}/${name}`;
      if (values[name]) await put(where, { value: readNumber(values[name]) });
      else if (put !== create) await remove(where);
    }
  };
  const check = (values) => {
    const wrong = limits.filter(([name]) => values[name] && !(readNumber(values[name]) >= 0)).map(([name]) => [name, t("Enter a number, or leave it empty")]);
    return limits.some(([name]) => values[name]) ? Object.fromEntries(wrong) : { [limits[0][0]]: t("Enter at least one limit") };
  };
  return (
    <EditableList title={t(title)} empty={t(empty)} rows={shown} keyOf={(row) => row[kind]} nameOf={(row) => t("limits for {name}", { name: row[kind] })}
      columns={[
        { title: whom, draw: (row) => <a href={link(`${kind}s`, row[kind])}>{row[kind]}</a> },
        ...limits.map(([name, text]) => ({ title: text, isNumber: true, draw: (row) => drawLimit(row.value[name]) })),
      ]}
      add={t(add)} isFull={!free.length} identifiedBy={kind} isPlural start={{ [kind]: free[0], ...Object.fromEntries(limits.map(([name]) => [name, ""])) }} toForm={toForm}
      fields={(isNew) => [
        <Entry name={kind} title={t(whom)} disabled={!isNew} choices={(isNew ? free : names).map((name) => [name, name])} />,
        ...limits.map(([name, text]) => <Entry name={name} width="h" title={t(text)} inputmode="numeric" placeholder={t("no limit")} />),
      ]}
      check={check} save={save} take={(row) => Promise.all(limits.map(([name]) => remove(path`${`${kind}-limits`}/${row[kind]}/${name}`)))}
      canChange={may.administer()} refresh={refresh} />
  );
}

const sources = () => ({
  ofVhosts: inVhost("vhost-limits"),
  usage: inVhost("vhost-usage"),
  ofUsers: may.administer() ? "user-limits" : null,
  vhosts: "vhosts?columns=name&sort=name",
  users: may.administer() ? "users?columns=name&sort=name" : null,
});

export const Limits = live(sources, ({ ofVhosts, usage, ofUsers, vhosts, users, refresh }) => (
  <div class="stack">
    <h1 class="sr">{t("Limits")}</h1>
    <LimitsOf kind="vhost" rows={ofVhosts} names={vhosts.map(({ name }) => name).filter((vhost) => isInVhost({ vhost }))} refresh={refresh} />
    <VhostUsage rows={usage} />
    {users && <LimitsOf kind="user" rows={ofUsers} names={users.map(({ name }) => name)} refresh={refresh} />}
  </div>
));
