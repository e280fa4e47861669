// SPDX-License-Identifier: Apache-2.0
// Which messages get a biography, and the search for one.
import { Component, h } from "preact";
import { get, path, remove } from "../../lib/api.js";
import { isInVhost } from "../../lib/chosen_vhost.js";
import { live } from "../../lib/live.jsx";
import { t } from "../../lib/text.js";
import { readNumber } from "../../lib/units.js";
import { Section } from "../../parts/basics.jsx";
import { EditableList } from "../../parts/editable_list.jsx";
import { Entry, firstVhost, RequestForm } from "../../parts/request_form.jsx";

const where = ({ vhost, scope, name }) => path`message-traces/${vhost}/${scope}/${scope === "vhost" ? vhost : name}`;
const choices = (vhosts) => vhosts.map(({ name }) => [name, name]);
const scopes = () => ({ queue: t("Queue"), user: t("User"), vhost: t("Virtual host") });

const Rules = ({ rules, vhosts, refresh }) => (
  <EditableList title={t("Traces")} rows={rules.filter(isInVhost)} keyOf={where} nameOf={({ vhost, scope, name }) => (scope === "vhost" ? vhost : name)} empty={t("No traces are running.")}
    hint={t("A trace records each step in the life of the messages of a queue, a user or a virtual host. Look a message up below.")}
    columns={[
      { title: "Name", draw: ({ name }) => name },
      { title: "Scope", draw: ({ scope }) => scopes()[scope] },
      { title: "Virtual host", draw: ({ vhost }) => vhost },
      { title: "Sample 1 in N", draw: ({ sample }) => sample },
    ]}
    add={t("Start a trace")} start={{ vhost: firstVhost(vhosts), scope: "queue", name: "", sample: "1" }}
    toForm={(rule) => ({ ...rule, sample: String(rule.sample) })}
    check={({ scope, name, sample }) => ({ ...(!name && scope !== "vhost" && { name: t("Enter a name") }), ...(!(readNumber(sample) >= 1) && { sample: t("Enter a number") }) })}
    save={(rule, put) => put(where(rule), { sample: readNumber(rule.sample) })} take={(rule) => remove(where(rule))}
    fields={(isNew) => [
      <Entry name="scope" width="h" title={t("Scope")} disabled={!isNew} choices={Object.entries(scopes())} />,
      <Entry name="name" width="h" title={t("Name")} disabled={!isNew} />,
      <Entry name="vhost" width="h" title={t("Virtual host")} disabled={!isNew} choices={choices(vhosts)} />,
      <Entry name="sample" width="h" title={t("Sample 1 in N")} inputmode="numeric" />,
    ]} remove="Stop" taken="Stopped {name}" canChange refresh={refresh} />
);

const Events = ({ events }) => (
  <table>
    <thead><tr><th>{t("Time")}</th><th>{t("Event")}</th><th>{t("Queue")}</th><th>{t("Details")}</th></tr></thead>
    <tbody>
      {events.map(({ time, event, queue, node, details }) => (
        <tr key={time + node}>
          <td class="mono" title={node}>{time}</td>
          <td>{event}</td>
          <td>{queue}</td>
          <td>{Object.entries(details).map(([name, value]) => <div>{name}: <code>{String(value)}</code></div>)}</td>
        </tr>
      ))}
    </tbody>
  </table>
);

class Search extends Component {
  render({ vhosts }, { events }) {
    const send = async ({ vhost, text }) => this.setState({ events: await get(path`biography/${vhost}/${text}`) });
    return (
      <Section title={t("What happened to a message")}>
        <RequestForm start={{ vhost: firstVhost(vhosts), text: "" }} needs={{ text: t("Enter an ID") }} send={send} button={t("Look up")} onDone={() => {}}>
          <Entry name="text" width="h" title={t("Message ID, correlation ID or header=value")} />
          <Entry name="vhost" width="h" title={t("Virtual host")} choices={choices(vhosts)} />
        </RequestForm>
        {events && (events.length ? <Events events={events} /> : <p class="none">{t("None.")}</p>)}
      </Section>
    );
  }
}

export const Biographies = live(() => ({ rules: "message-traces", vhosts: "vhosts?columns=name&sort=name" }), (props) => (
  <div class="stack">
    <h1 class="sr">{t("Message history")}</h1>
    <Rules {...props} />
    <Search vhosts={props.vhosts} />
  </div>
));
