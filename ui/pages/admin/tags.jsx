// SPDX-License-Identifier: Apache-2.0
// A user's tags: those that open this page, and what each allows; others are typed.
import { h } from "preact";
import { t } from "../../lib/text.js";

const TAGS = [
  ["administrator", "Full access"],
  ["monitoring", "See all connections, channels and nodes"],
  ["policymaker", "Set policies and parameters"],
  ["management", "View and manage the user's own virtual hosts"],
];
const names = TAGS.map(([name]) => name);

const INCLUDES = { administrator: names, monitoring: ["management"], policymaker: ["management"] };

// Inside a RequestForm whose `tags` are a list.
export const Tags = (_, { form }) => {
  const { tags } = form.state.values;
  const included = tags.flatMap((tag) => (INCLUDES[tag] || []).filter((name) => name !== tag));
  const others = tags.filter((tag) => !names.includes(tag));
  const choose = (name, isOn) => form.change("tags", isOn ? [...tags, name] : tags.filter((tag) => tag !== name));
  const type = (text) => form.change("tags", [...tags.filter((tag) => names.includes(tag)), ...text.split(/[,\s]+/).filter(Boolean)]);
  return (
    <fieldset class="tags">
      <legend class="lab">{t("What the user may do on this page and in the HTTP API")}</legend>
      {TAGS.map(([name, what]) => (
        <label class="check">
          <input type="checkbox" checked={tags.includes(name) || included.includes(name)} disabled={included.includes(name)} onChange={(e) => choose(name, e.target.checked)} />
          <span>{name} <small class="hint">{included.includes(name) ? t("included") : t(what)}</small></span>
        </label>
      ))}
      <label class="lab" for="other-tags">{t("Other tags")}</label>
      <input id="other-tags" value={others.join(", ")} onChange={(e) => type(e.target.value)} spellcheck={false} autocapitalize="none" />
    </fieldset>
  );
};
