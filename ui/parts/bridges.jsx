// SPDX-License-Identifier: Apache-2.0
// What the views of shovels and of federation share: the list of states, and the list of definitions with its form.
import { h } from "preact";
import { path, remove } from "../lib/api.js";
import { inVhost } from "../lib/chosen_vhost.js";
import { parseJson } from "../lib/exact_json.js";
import { hideSecrets, restoreSecrets } from "../lib/secrets.js";
import { readTyped } from "../lib/settings.js";
import { may } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Chip, Count } from "./basics.jsx";
import { EditableList } from "./editable_list.jsx";
import { Entry, firstVhost } from "./request_form.jsx";
import { act } from "./tray.jsx";

export const ACK_MODE = { key: "ack-mode", title: "Ack mode", width: "h", choices: ["on-confirm", "on-publish", "no-ack"].map((mode) => [mode, mode]) };

export const sourcesOf = (status, component) => () => ({
  vhosts: "vhosts?columns=name&sort=name",
  ...(may.monitor() && { bridges: inVhost(status) }),
  ...(may.makePolicies() && { parameters: inVhost(`parameters/${component}`) + "?hide_secrets=true" }),
});

export const Place = ({ uri, name }) => <span>{name} <code class="long quiet">{[].concat(hideSecrets(uri)).join(" ")}</code></span>;

const nameColumns = (nameOf) => [{ title: "Name", draw: nameOf }, { title: "Virtual host", draw: (row) => row.vhost }];

function State({ row }) {
  const state = row.blocked_status || row.state || row.status;
  const reason = row.reason || row.error;
  return <div><Chip kind={reason ? "need" : state === "running" ? "" : "watch"}>{t(state)}</Chip> <span class="quiet">{reason || row.node}</span></div>;
}

export function States({ title, empty, rows, columns, restartPath, refresh }) {
  const nameOf = (row) => row.name || row.exchange || row.queue;
  const restart = (row) => act(() => remove(restartPath(row)), t("Restarted {name}", { name: nameOf(row) })).then(refresh);
  const button = (row) => <button class="btn link" aria-label={t("Restart {name}", { name: nameOf(row) })} onClick={() => restart(row)}>{t("Restart")}</button>;
  return (
    <EditableList title={title} empty={empty} rows={rows} keyOf={(row) => `${nameOf(row)} ${row.id} ${row.node}`} nameOf={nameOf}
      columns={[...nameColumns(nameOf), { title: "State", draw: (row) => <State row={row} /> }, ...columns,
        { title: "Forwarded", isNumber: true, draw: (row) => <Count value={row.forwarded} /> },
        ...(may.makePolicies() ? [{ title: "Restart", isNumber: true, isAction: true, draw: button }] : [])]} />
  );
}

// Several URIs stand in one field, with spaces between. Keys without a field are JSON.
function toForm(keys, { name, vhost, value }) {
  const more = hideSecrets({ "ack-mode": "on-confirm", ...value });
  const form = { name, vhost, before: value };
  for (const { key } of keys) {
    form[key] = [].concat(more[key]).join(" ");
    delete more[key];
  }
  return { ...form, more: Object.keys(more).length ? JSON.stringify(more, null, 2) : "" };
}

function fromForm(keys, form) {
  const value = parseJson(form.more || "{}");
  for (const { key, isNumber, mayBeNumber, isFlag } of keys.filter((one) => form[one.key])) {
    const words = form[key].trim().split(/\s+/);
    const isList = key.endsWith("uri") && (words.length > 1 || Array.isArray(form.before[key]));
    value[key] = isList ? words : isFlag ? form[key] === "true" : isNumber || (mayBeNumber && /^\d+$/.test(form[key])) ? Number(form[key]) : form[key];
  }
  return restoreSecrets(value, form.before);
}

function check(keys, form) {
  const wrong = keys.filter(({ key, isNumber }) => isNumber && form[key] && !/^\d+$/.test(form[key].trim())).map(({ key }) => [key, t("Enter a number, or leave it empty")]);
  const more = readTyped("json", form.more || "{}");
  return { ...Object.fromEntries(wrong), ...(more?.constructor !== Object && { more: t("Enter a JSON object, or leave it empty") }) };
}

const entryOf = ({ key, title, width, choices, offered, isFlag }) => (
  <Entry name={key} title={t(title)} width={width} offered={offered} choices={isFlag ? ["", ["true", t("yes")], ["false", t("no")]] : choices} />
);

// They are folded away until one has a value or a mistake.
function RareFields({ keys }, { form }) {
  const { values, wrong, isUnfolded } = form.state;
  const isOpen = isUnfolded || [...keys, { key: "more" }].some(({ key }) => values[key] || wrong[key]);
  return (
    <details open={isOpen} onToggle={(e) => form.setState({ isUnfolded: e.target.open })}>
      <summary>{t("More settings")}</summary>
      <div class="form">{keys.map(entryOf)}<Entry name="more" rows="3" class="mono" title={t("More keys")} aside="(JSON)" /></div>
    </details>
  );
}

// keys: {key, title, width, choices, offered, isNumber, mayBeNumber, isFlag, isRare} for each field.
export function Definitions({ component, keys, start, vhosts, columns, ...list }) {
  const where = (row) => path`parameters/${component}/${row.vhost}/${row.name}`;
  const uris = keys.filter(({ key }) => key.endsWith("uri")).map(({ key }) => [key, t("Enter a URI")]);
  return (
    <EditableList {...list} empty={t("None.")} hint={t("The URI amqp:// means this broker, and amqp:///name its virtual host “name”.")} canChange={vhosts.length > 0}
      keyOf={where} nameOf={(row) => row.name} columns={[...nameColumns((row) => row.name), ...columns]}
      start={toForm(keys, { name: "", vhost: firstVhost(vhosts), value: start })} toForm={(row) => toForm(keys, row)}
      needs={{ name: t("Enter a name"), ...Object.fromEntries(uris) }}
      check={(form) => check(keys, form)}
      save={(form, put) => put(where(form), { value: fromForm(keys, form) })} take={(row) => remove(where(row))}
      fields={(isNew) => [
        <Entry name="name" width="h" title={t("Name")} disabled={!isNew} />,
        <Entry name="vhost" width="h" title={t("Virtual host")} disabled={!isNew} choices={vhosts.map(({ name }) => [name, name])} />,
        ...keys.filter(({ isRare }) => !isRare).map(entryOf),
        <RareFields keys={keys.filter(({ isRare }) => isRare)} />,
      ]} />
  );
}
