// SPDX-License-Identifier: Apache-2.0
// RabbitMQ's feature flags: what this version has.
import { h } from "preact";
import { live } from "../../lib/live.jsx";
import { t } from "../../lib/text.js";

export const FeatureFlags = live(() => ({ flags: "feature-flags", deprecated: "deprecated-features" }), ({ flags, deprecated }) => {
  const missing = flags.filter(({ state }) => state !== "enabled");
  return (
    <section>
      <h1 class="title">{t("Feature flags")}</h1>
      <p class="quiet lead">{missing.length ? t("All supported flags are enabled. Not supported yet: {names}.", { names: missing.map(({ name }) => name).join(", ") }) : t("All are enabled. No action is needed after an upgrade.")}</p>
      <table class="fold">
        <thead><tr><th>{t("Name")}</th><th>{t("State")}</th><th>{t("Description")}</th></tr></thead>
        <tbody>
          {flags.map(({ name, state, desc }) => (
            <tr key={name}><td class="name">{name}</td><td class="total">{state === "enabled" ? <span class="quiet">{t("enabled")}</span> : t("not supported yet")}</td><td class="held quiet">{desc}</td></tr>
          ))}
        </tbody>
      </table>
      <p class="hint">{deprecated.length ? t("Deprecated features: {names}.", { names: deprecated.map(({ name }) => name).join(", ") }) : t("No feature is deprecated.")}</p>
    </section>
  );
});
