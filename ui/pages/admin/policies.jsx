// SPDX-License-Identifier: Apache-2.0
// Policies and operator policies: the lists, and one that is changed below them.
import { Component, h } from "preact";
import { ask, path } from "../../lib/api.js";
import { inVhost } from "../../lib/chosen_vhost.js";
import { live } from "../../lib/live.jsx";
import { tellDefinition } from "../../lib/policy_keys.js";
import { changeQuery, go, link } from "../../lib/route.js";
import { may } from "../../lib/store.js";
import { t } from "../../lib/text.js";
import { Count, Section } from "../../parts/basics.jsx";
import { NameFilter } from "../../parts/list.jsx";
import { firstVhost } from "../../parts/request_form.jsx";
import { PolicyEditor } from "./policy_editor.jsx";

const COUNTED = 50;
const FEW = 5; // so many need no filter

export const KINDS = {
  policies: { path: "policies", title: "Policies", add: "Add policy", mayChange: may.makePolicies,
    empty: "No policies yet. A policy sets length limits, TTLs or dead-lettering on every queue whose name matches." },
  operators: { path: "operator-policies", isForOperators: true, title: "Operator policies", add: "Add operator policy", mayChange: may.administer,
    empty: "None. Users cannot exceed the limits of an operator policy." },
};

const keyOf = ({ vhost, name }) => path`${vhost}/${name}`;

// How many queues each matches. That is work for the broker, so it is asked once for each change of the list.
class Counts extends Component {
  componentDidMount() {
    this.count();
  }

  componentDidUpdate(before) {
    if (JSON.stringify(before.rows) !== JSON.stringify(this.props.rows)) this.count();
  }

  componentWillUnmount() {
    this.turn = null;
  }

  async count() {
    const { kind, rows } = this.props;
    const turn = this.turn = {};
    const counts = {};
    if (!kind.mayChange()) return;
    for (const { vhost, ...policy } of rows.slice(0, COUNTED)) {
      const answer = await ask(`${path`${kind.path}/${vhost}/preview`}?limit=1`, policy).catch(() => null);
      if (turn !== this.turn) return;
      if (answer) counts[keyOf({ vhost, ...policy })] = policy["apply-to"] === "exchanges" ? answer.exchange_count : answer.queue_count;
    }
    this.setState({ counts });
  }

  render({ draw }, { counts = {} }) {
    return draw(counts);
  }
}

// In the order in which they count.
const order = (a, b) => a.vhost.localeCompare(b.vhost) || b.priority - a.priority || a.name.localeCompare(b.name);

// These lists are read whole, so the page filters them. An expression that is not finished takes all.
function filterOf({ name: text = "", regex }) {
  try {
    const pattern = regex && new RegExp(text, "i");
    return ({ name }) => (pattern ? pattern.test(name) : name.toLowerCase().includes(text.toLowerCase()));
  } catch {
    return () => true;
  }
}

const List = ({ kind, rows, takes, open, end }) => (
  <Section title={t(kind.title)} end={end}>
    {rows.length === 0 ? <p class="none">{t(kind.empty)}</p> : (
      <Counts kind={kind} rows={rows} draw={(counts) => (
        <table class="pols fold">
          <thead>
            <tr>
              <th>{t("Name")}</th><th>{t("Virtual host")}</th><th>{t("Pattern")}</th><th class="from-mid">{t("Applies to")}</th><th class="num">{t("Priority")}</th>
              <th class="pad">{t("Definition")}</th><th class="num">{kind.mayChange() && t("Matches")}</th>
            </tr>
          </thead>
          <tbody>
            {rows.filter(takes).sort(order).map((policy) => (
              <tr key={keyOf(policy)} class={open === keyOf(policy) ? "on" : ""}>
                <td class="name"><a href={link(kind.path, policy.vhost, policy.name)} aria-current={open === keyOf(policy) ? "true" : null}>{policy.name}</a></td>
                <td class="vhost" data-title={t("Virtual host")}>{policy.vhost}</td><td class="mono">{policy.pattern}</td><td class="from-mid">{policy["apply-to"].replace("_", " ")}</td>
                <td class="num">{policy.priority}</td><td class="pad held">{tellDefinition(policy.definition)}</td>
                <td class="num total titled" data-title={t("Matches")}>{counts[keyOf(policy)] !== undefined && <Count value={counts[keyOf(policy)]} />}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )} />
    )}
  </Section>
);

const NEW = { name: "", vhost: "/", pattern: "", "apply-to": "queues", priority: 0, definition: {} };

const sources = () => ({ policies: inVhost("policies"), operators: inVhost("operator-policies"), vhosts: "vhosts?columns=name&sort=name" });

// Below its list: the policy of the address, or a new one.
function Editor({ which, names, query, rows, vhosts, refresh }) {
  const kind = KINDS[which];
  const [vhost, name] = names;
  const policy = name === undefined ? query.add && { ...NEW, vhost: firstVhost(vhosts) } : rows.find((row) => row.vhost === vhost && row.name === name);
  if (!kind.mayChange()) return null;
  if (!policy) return name === undefined ? null : <p class="empty">{t("There is no policy {name} in {vhost}.", { name, vhost })}</p>;
  const close = () => { if (name === undefined) changeQuery({ add: "" }); else go(link(kind.path)); };
  return <PolicyEditor key={`${which}/${vhost}/${name}`} kind={kind} policy={policy} isNew={name === undefined} others={rows} vhosts={vhosts} refresh={refresh} close={close} />;
}

const page = (which) => live(sources, ({ names, query, refresh, vhosts, ...lists }) => {
  const open = names.length > 1 ? keyOf({ vhost: names[0], name: names[1] }) : null;
  return (
    <div class="stack">
      <h1 class="sr">{t(KINDS[which].title)}</h1>
      {(query.name || lists.policies.length + lists.operators.length > FEW) && <div class="bar"><NameFilter query={query} /></div>}
      {Object.entries(KINDS).map(([one, kind]) => [
        <List kind={kind} rows={lists[one]} takes={filterOf(query)} open={one === which ? open : null}
          end={kind.mayChange() && <a class="btn" href={`${link(kind.path)}?add=1`}>{t(kind.add)}</a>} />,
        one === which && <Editor which={which} names={names} query={query} rows={lists[which]} vhosts={vhosts} refresh={refresh} />,
      ])}
    </div>
  );
});

export const Policies = page("policies");
export const OperatorPolicies = page("operators");
