// SPDX-License-Identifier: Apache-2.0
// One user.
import { h } from "preact";
import { create, get, patch, path, put, remove } from "../../lib/api.js";
import { live } from "../../lib/live.jsx";
import { go, link } from "../../lib/route.js";
import { state } from "../../lib/store.js";
import { t } from "../../lib/text.js";
import { readNumber } from "../../lib/units.js";
import { Missing, Section } from "../../parts/basics.jsx";
import { Danger } from "../../parts/danger.jsx";
import { Entry, RequestForm } from "../../parts/request_form.jsx";
import { act } from "../../parts/tray.jsx";
import { Permissions, TopicPermissions } from "./permissions.jsx";
import { Tags } from "./tags.jsx";

const LIMITS = ["max-connections", "max-channels"];

// As it was, but for the connections. A user who has got the name meanwhile is left alone.
async function restore({ name, password_hash, hashing_algorithm, tags, limits, source_ranges }, permissions, topics) {
  await create(path`users/${name}`, { password_hash, hashing_algorithm, tags });
  for (const { vhost, user, ...rights } of permissions) await put(path`permissions/${vhost}/${user}`, rights);
  for (const { vhost, user, ...rights } of topics) await put(path`topic-permissions/${vhost}/${user}`, rights);
  for (const [limit, value] of Object.entries(limits || {})) await put(path`user-limits/${name}/${limit}`, { value });
  if (source_ranges) await put(path`users/${name}/source-ranges`, { source_ranges });
}

// Only the undo needs the password's hash. The audit log records each time that it is read, so the page does not poll it.
async function deleteUser({ name }, permissions, topics) {
  let user;
  const readAndRemove = async () => {
    user = await get(path`users/${name}`);
    await remove(path`users/${name}`);
  };
  const undo = () => act(() => restore(user, permissions, topics), t("Restored {name}", { name })).then(() => go(link("users", name)));
  if (await act(readAndRemove, t("Deleted {name}. Its connections are closed.", { name }), undo)) go("#/users");
}

const removePassword = (name) => act(() => patch(path`users/${name}`, { password_hash: "" }), t("Removed the password for {name}", { name }));

const Password = ({ user: { name, password_hash: hash } }) => (
  <Section title={t("Password")} aside={!hash && t("none")}
    end={hash && name !== state.user.name && <Danger title={t("Remove")} loss={t("Remove the password")} onClick={() => removePassword(name)} />}>
    <RequestForm isOneOfMany isNew start={{ password: "" }} needs={{ password: t("Enter a password") }} button={t("Change password")}
      send={(values) => patch(path`users/${name}`, values)} done={() => t("Changed the password for {name}", { name })}>
      <Entry name="password" type="password" title={t("New password")} autocomplete="new-password" hint={t("It applies to new connections.")} />
    </RequestForm>
  </Section>
);

const readRanges = (text) => text.split(/[\s,]+/).filter(Boolean);

async function saveLimits(name, values) {
  for (const limit of LIMITS) {
    const where = path`user-limits/${name}/${limit}`;
    if (values[limit].trim()) await put(where, { value: readNumber(values[limit]) });
    else await remove(where);
  }
  const ranges = readRanges(values.ranges);
  const where = path`users/${name}/source-ranges`;
  if (ranges.length) await put(where, { source_ranges: ranges });
  else await remove(where);
}

const checkLimits = (values) =>
  Object.fromEntries(LIMITS.filter((limit) => values[limit].trim() && !(readNumber(values[limit]) >= 0)).map((limit) => [limit, t("Enter a number, or leave it empty")]));

const Bounds = ({ user, refresh }) => (
  <Section title={t("Limits")}>
    <RequestForm isOneOfMany start={{ ...Object.fromEntries(LIMITS.map((limit) => [limit, String((user.limits || {})[limit] ?? "")])), ranges: (user.source_ranges || []).join(", ") }}
      blamed="ranges" check={checkLimits} send={(values) => saveLimits(user.name, values)} done={() => t("Saved the limits for {name}", user)} button={t("Save limits")} onDone={refresh}>
      <Entry name="max-connections" width="h" title={t("Connections")} inputmode="numeric" placeholder={t("no limit")} />
      <Entry name="max-channels" width="h" title={t("Channels")} inputmode="numeric" placeholder={t("no limit")} />
      <Entry name="ranges" title={t("May connect from")} class="mono" placeholder={t("anywhere")} hint={t("Comma-separated addresses or ranges, such as 10.0.0.0/8.")} />
    </RequestForm>
  </Section>
);

const sources = ({ names: [name] }) => ({
  user: path`users/${name}` + "?hide_secrets=true",
  permissions: path`users/${name}/permissions`,
  topics: path`users/${name}/topic-permissions`,
  vhosts: "vhosts?columns=name&sort=name",
});

const Gone = ({ names: [name] }) => <Missing list="#/users" title={t("Users")} name={name}>{t("There is no user {name}.", { name })}</Missing>;

export const User = live(sources, ({ user, permissions, topics, vhosts, refresh }) => {
  const { name, tags } = user;
  const names = vhosts.map((vhost) => vhost.name);
  const rights = { other: "vhost", owner: { user: name }, names, refresh };
  return (
    <div class="stack">
      <p class="crumb"><a href="#/users">{t("Users")}</a></p>
      <div class="obj">
        <div><h1>{name}</h1><p class="quiet">{tags.join(", ") || t("no tags: no access to the management UI")}</p></div>
        {name !== state.user.name && <div class="acts"><button class="btn" onClick={() => deleteUser(user, permissions, topics)}>{t("Delete")}</button></div>}
      </div>
      <Permissions {...rights} rows={permissions} />
      <TopicPermissions {...rights} rows={topics} />
      <div class="three">
        <Section title={t("Tags")}>
          <RequestForm isOneOfMany start={{ tags }} send={(values) => patch(path`users/${name}`, values)} button={t("Save tags")} done={() => t("Saved the tags for {name}", user)} onDone={refresh}><Tags /></RequestForm>
        </Section>
        <Bounds user={user} refresh={refresh} />
        <Password user={user} />
      </div>
    </div>
  );
}, { Gone });
