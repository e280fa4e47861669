// SPDX-License-Identifier: Apache-2.0
// Parameters of components, such as shovels, and of the whole cluster.
import { h } from "preact";
import { path, remove } from "../../lib/api.js";
import { isInVhost } from "../../lib/chosen_vhost.js";
import { parseJson } from "../../lib/exact_json.js";
import { live } from "../../lib/live.jsx";
import { hideSecrets, restoreSecrets } from "../../lib/secrets.js";
import { t } from "../../lib/text.js";
import { Entry, firstVhost } from "../../parts/request_form.jsx";
import { EditableList } from "../../parts/editable_list.jsx";

// They have pages of their own.
const ELSEWHERE = ["vhost-limits", "operator_policy", "policy"];
// The node's own.
const isInternal = (row) => row.name.startsWith("internal_");
const COMPONENTS = ["shovel", "federation-upstream", "federation-upstream-set"];

const write = (value) => JSON.stringify(value, null, 2);
const toForm = (row) => ({ ...row, before: row.value, value: write(hideSecrets(row.value)) });
const checkValue = ({ value }) => {
  try {
    JSON.parse(value);
    return {};
  } catch (error) {
    return { value: t("Invalid JSON: {why}", { why: error.message }) };
  }
};
const parsed = ({ value, before, ...row }) => ({ ...row, value: restoreSecrets(parseJson(value), before) });

const name = { title: "Name", draw: (row) => row.name };
const value = { title: "Value", draw: (row) => <code class="long">{JSON.stringify(hideSecrets(row.value))}</code> };
const ValueField = () => <Entry name="value" rows="8" class="mono" title={t("Value")} aside="(JSON)" />;

const Runtime = ({ rows, vhosts, refresh }) => {
  const where = (row) => path`parameters/${row.component}/${row.vhost}/${row.name}`;
  return (
    <EditableList title={t("Runtime parameters")} empty={t("None. Shovels and federation are set here.")} rows={rows}
      keyOf={where} nameOf={(row) => row.name}
      columns={[name, { title: "Component", draw: (row) => row.component }, { title: "Virtual host", draw: (row) => row.vhost }, value]}
      add={t("Add parameter")} start={{ component: COMPONENTS[0], vhost: firstVhost(vhosts), name: "", value: "{}" }} toForm={toForm}
      needs={{ component: t("Enter a component name"), name: t("Enter a name") }} check={checkValue}
      save={(values, put) => put(where(values), parsed(values))} take={(row) => remove(where(row))}
      fields={(isNew) => [
        <Entry name="component" width="h" title={t("Component")} disabled={!isNew} list="components" />,
        <datalist id="components">{COMPONENTS.map((component) => <option value={component} />)}</datalist>,
        <Entry name="vhost" width="h" title={t("Virtual host")} disabled={!isNew} choices={vhosts.map((vhost) => [vhost.name, vhost.name])} />,
        <Entry name="name" title={t("Name")} disabled={!isNew} />,
        <ValueField />,
      ]} canChange refresh={refresh} />
  );
};

const Global = ({ rows, refresh }) => {
  const where = (row) => path`global-parameters/${row.name}`;
  return (
    <EditableList title={t("Global parameters")} empty={t("None.")} rows={rows} keyOf={(row) => row.name} nameOf={(row) => row.name} columns={[name, value]}
      add={t("Add global parameter")} start={{ name: "", value: "{}" }} toForm={toForm} needs={{ name: t("Enter a name") }} check={checkValue}
      save={(values, put) => put(where(values), parsed(values))} take={(row) => remove(where(row))}
      fields={(isNew) => [<Entry name="name" title={t("Name")} disabled={!isNew} />, <ValueField />]} canChange refresh={refresh} />
  );
};

export const Parameters = live(() => ({ parameters: "parameters?hide_secrets=true", globals: "global-parameters", vhosts: "vhosts?columns=name&sort=name" }), ({ parameters, globals, vhosts, refresh }) => (
  <div class="stack">
    <h1 class="sr">{t("Parameters")}</h1>
    <Runtime rows={parameters.filter(isInVhost).filter(({ component }) => !ELSEWHERE.includes(component))} vhosts={vhosts} refresh={refresh} />
    <Global rows={globals.filter((row) => !isInternal(row))} refresh={refresh} />
  </div>
));
