// SPDX-License-Identifier: Apache-2.0
// The list of users, and a new one.
import { h } from "preact";
import { create, path, put } from "../../lib/api.js";
import { live } from "../../lib/live.jsx";
import { changeQuery, go, link } from "../../lib/route.js";
import { t } from "../../lib/text.js";
import { Chip, Section, yesNo } from "../../parts/basics.jsx";
import { Entry, RequestForm, Tick } from "../../parts/request_form.jsx";
import { List } from "../../parts/list.jsx";
import { Tags } from "./tags.jsx";

const vhostsOf = (permissions, user) => permissions.filter((row) => row.user === user.name).map(({ vhost }) => vhost);
const tellLimits = (limits) => Object.entries(limits || {}).map(([name, value]) => `${name} ${value}`).join(", ");

const Access = ({ vhosts }) => (vhosts.length ? <span>{vhosts.join(", ")}</span> : <Chip kind="watch">{t("no access")}</Chip>);

const group = "User";
const columns = (permissions) => [
  { name: "name", title: "Name", group, sort: "name", fold: "name", draw: (user) => <a href={link("users", user.name)}>{user.name}</a> },
  { name: "tags", title: "Tags", group, fold: "total", width: 180, draw: (user) => user.tags.join(", ") || <span class="zero">{t("none")}</span> },
  { name: "vhosts", title: "Virtual hosts", group, fold: "held titled", width: 180, draw: (user) => <Access vhosts={vhostsOf(permissions, user)} /> },
  { name: "password", title: "Has password", group, width: 110, goes: 1, draw: (user) => yesNo(user.password_hash) },
  { name: "limits", title: "Limits", group, width: 180, goes: 2, draw: (user) => tellLimits(user.limits) },
  { name: "from", title: "May connect from", group, width: 180, goes: 2,
    draw: ({ source_ranges: ranges }) => (ranges ? ranges.join(", ") : <span class="zero">{t("anywhere")}</span>) },
];

async function addUser({ name, password, hasNoPassword, tags, vhost }) {
  await create(path`users/${name}`, { ...(hasNoPassword ? { password_hash: "" } : { password }), tags });
  if (vhost) await put(path`permissions/${vhost}/${name}`, { configure: ".*", write: ".*", read: ".*" });
}

const PasswordEntry = (_, { form }) => (
  <Entry name="password" type="password" title={t("Password")} autocomplete="new-password" disabled={form.state.values.hasNoPassword} />
);

const AddUser = ({ vhosts }) => (
  <Section title={t("Add user")}>
    <RequestForm start={{ name: "", password: "", tags: [], vhost: "" }} send={addUser} button={t("Add user")}
      needs={{ name: t("Enter a name") }} check={({ password, hasNoPassword }) => (password || hasNoPassword ? {} : { password: t("Enter a password") })}
      done={({ name }) => t("Added {name}", { name })}
      onDone={({ name }) => go(link("users", name))} onCancel={() => changeQuery({ add: "" })}>
      <Entry name="name" title={t("Name")} />
      <PasswordEntry />
      <Tick name="hasNoPassword" title={t("Logs in by certificate or another backend only")} />
      <Entry name="vhost" title={t("Full access to")} hint={t("You can narrow the permissions later.")}
        choices={[["", t("no virtual host")], ...vhosts.map(({ name }) => [name, name])]} />
      <Tags />
    </RequestForm>
  </Section>
);

const PERMISSIONS_MS = 30000; // there may be many

const sources = () => ({ permissions: "permissions", vhosts: "vhosts?columns=name&sort=name" });

export const Users = live(sources, ({ query, permissions, vhosts }) => (
  <div class={query.add ? "beside" : ""}>
    <section>
      <h1 class="sr">{t("Users")}</h1>
      <List name="users" where={() => "users?hide_secrets=true"} columns={columns(permissions)} query={query} keyOf={(user) => user.name} usual={{ sort: "name", up: "1" }}
        end={() => !query.add && <button class="btn" onClick={() => changeQuery({ add: 1 })}>{t("Add user")}</button>} />
    </section>
    {query.add && <AddUser vhosts={vhosts} />}
  </div>
), { period: PERMISSIONS_MS });
