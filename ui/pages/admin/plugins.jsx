// SPDX-License-Identifier: Apache-2.0
// RabbitMQ's plugins: which are on, which need not be, and which features wait for a later version.
import { h } from "preact";
import { live } from "../../lib/live.jsx";
import { t } from "../../lib/text.js";
import { Section } from "../../parts/basics.jsx";

const List = ({ plugins, last, draw }) => (
  <table class="fold plugins">
    <thead><tr><th>{t("Plugin")}</th><th>{t("Description")}</th>{last && <th>{last}</th>}</tr></thead>
    <tbody>
      {plugins.map((plugin) => (
        <tr key={plugin.name}><td class="name">{plugin.name}</td><td class="held">{plugin.description}</td>{last && <td class="total quiet">{draw(plugin)}</td>}</tr>
      ))}
    </tbody>
  </table>
);

const enabledBy = { enabled: "enabled", implicit: "required by another plugin", not_enabled: "" };

export const Plugins = live(() => ({ plugins: "plugins" }), ({ plugins }) => {
  const switched = plugins.filter(({ always_available: always, waits_for: waits }) => !always && !waits);
  const on = switched.filter(({ running }) => running);
  const off = switched.filter(({ running }) => !running);
  const later = plugins.filter(({ waits_for: waits }) => waits);
  return (
    <div class="stack">
      <h1 class="sr">{t("Plugins")}</h1>
      <Section title={t("On")}><List plugins={on} last={t("Why")} draw={({ enabled }) => t(enabledBy[enabled])} /></Section>
      {off.length > 0 && (
        <Section title={t("Off")} aside={t("To turn one on, run {command}.", { command: <code>rabbitmq-plugins enable NAME</code> })}><List plugins={off} /></Section>
      )}
      <Section title={t("Always available")} aside={t("These features are built in, and work whether or not their plugin is enabled.")}>
        <List plugins={plugins.filter(({ always_available: always }) => always)} />
      </Section>
      <Section title={t("Not supported yet")} aside={t("They can be enabled, but have no effect in this version.")}>
        <List plugins={later} last={t("Missing feature")} draw={({ waits_for: waits }) => waits} />
      </Section>
    </div>
  );
});
