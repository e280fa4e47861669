// SPDX-License-Identifier: Apache-2.0
// Who may do what where: of one user in all virtual hosts, or of one virtual host for all users.
import { h } from "preact";
import { path, remove } from "../../lib/api.js";
import { link } from "../../lib/route.js";
import { t } from "../../lib/text.js";
import { Entry } from "../../parts/request_form.jsx";
import { EditableList } from "../../parts/editable_list.jsx";

const Pattern = ({ value }) => (value === "" ? <span class="zero">{t("nothing")}</span> : <code>{value}</code>);

const column = (title, name) => ({ title, draw: (row) => <Pattern value={row[name]} /> });
const whom = (other) => ({ title: other === "vhost" ? "Virtual host" : "User", draw: (row) => <a href={link(`${other}s`, row[other])}>{row[other]}</a> });
const Whom = ({ other, names, isNew }) => (
  <Entry name={other} title={other === "vhost" ? t("Virtual host") : t("User")} disabled={!isNew} choices={names.map((name) => [name, name])} />
);

/* Props of both: other ("vhost" on the page of a user, "user" on that of a virtual host), owner ({user: name} or {vhost: name}),
 * rows, names (of the others), refresh */
export function Permissions({ other, owner, rows, names, refresh }) {
  const free = names.filter((name) => !rows.some((row) => row[other] === name));
  const where = (row) => path`permissions/${{ ...row, ...owner }.vhost}/${{ ...row, ...owner }.user}`;
  return (
    <EditableList title={t("Permissions")} rows={rows} keyOf={(row) => row[other]} nameOf={(row) => t("permissions for {user} in {vhost}", { ...row, ...owner })}
      empty={other === "vhost" ? t("This user has no access to any virtual host.") : t("No user has access to this virtual host.")}
      columns={[whom(other), column("Configure", "configure"), column("Write", "write"), column("Read", "read")]}
      add={t("Add permission")} isFull={!free.length} identifiedBy={other} isPlural start={{ [other]: free[0], configure: ".*", write: ".*", read: ".*" }}
      save={({ configure, write, read, ...row }, put) => put(where(row), { configure, write, read })} take={(row) => remove(where(row))}
      fields={(isNew) => [
        <Whom other={other} names={isNew ? free : names} isNew={isNew} />,
        <Entry name="configure" class="mono" title={t("Configure")} aside={t("(declare, delete)")} />,
        <Entry name="write" class="mono" title={t("Write")} aside={t("(publish, bind)")} />,
        <Entry name="read" class="mono" title={t("Read")} aside={t("(consume, purge)")}
          hint={t("Regular expressions for queue and exchange names. An empty one allows nothing.")} />,
      ]} canChange refresh={refresh} />
  );
}

export function TopicPermissions({ other, owner, rows, names, refresh }) {
  const where = (row) => path`topic-permissions/${{ ...row, ...owner }.vhost}/${{ ...row, ...owner }.user}`;
  return (
    <EditableList title={t("Topic permissions")} rows={rows} keyOf={(row) => `${row[other]}/${row.exchange}`}
      nameOf={(row) => t("topic permissions for {user} on {exchange}", { ...row, ...owner })}
      identifiedBy="exchange" isPlural empty={t("All routing keys are allowed.")}
      columns={[whom(other), { title: "Exchange", draw: (row) => row.exchange }, column("Write", "write"), column("Read", "read")]}
      add={t("Add topic permission")} start={{ [other]: names[0], exchange: "amq.topic", write: ".*", read: ".*" }}
      needs={{ exchange: t("Enter the name of a topic exchange") }}
      save={({ exchange, write, read, ...row }, put) => put(where(row), { exchange, write, read })} take={(row) => remove(where(row) + path`/${row.exchange}`)}
      fields={(isNew) => [
        <Whom other={other} names={names} isNew={isNew} />,
        <Entry name="exchange" title={t("Exchange")} disabled={!isNew} />,
        <Entry name="write" class="mono" title={t("Write")} />,
        <Entry name="read" class="mono" title={t("Read")} hint={t("Regular expressions for routing keys.")} />,
      ]} canChange refresh={refresh} />
  );
}
