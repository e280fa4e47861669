// SPDX-License-Identifier: Apache-2.0
// The broker's findings (docs/findings.md) in the reader's language. The page draws no such conclusions itself.
import { path } from "./api.js";
import { inVhost } from "./chosen_vhost.js";
import { bytes, duration, rate } from "./format.js";
import { optional } from "./live.jsx";
import { link } from "./route.js";
import { t } from "./text.js";

export const allFindings = () => optional(`${inVhost("findings")}?templates=true`);
export const findingsOf = (vhost, name) => optional(path`findings/${vhost}` + `?${new URLSearchParams({ templates: true, object: name })}`);

// A figure's name says what it measures.
function format(name, value) {
  if (name.endsWith("bytes")) return bytes(value);
  if (name.endsWith("seconds")) return duration(value);
  return name.endsWith("rate") ? rate(value) : value;
}

// `name` is what the sentences call the object.
export function tellFinding(finding, name = finding.name) {
  const { templates: { title, detail }, evidence = {} } = finding;
  const values = { ...finding, name, ...Object.fromEntries(Object.entries(evidence).map(([key, value]) => [key, format(key, value)])) };
  return { mark: finding.severity === "critical" ? "need" : "watch", title: t(title, values), detail: detail ? t(detail, values) : "", advice: t(finding.advice) };
}

// The worst finding about the flow of a queue's messages, as a `text` and a `word` for tables. It says more than the figures do.
export function flowTrouble(queue, findings = []) {
  const kinds = {
    queue_dropping: { text: t("Dropping messages"), word: t("dropping") },
    queue_requeue_loop: { text: t("Redelivering in a loop"), word: t("requeue loop") },
    queue_stuck: { text: t("Stuck"), word: t("stuck") },
    queue_threshold: { text: t("Past an alert threshold"), word: t("past a threshold") },
  };
  const isOfQueue = ({ vhost, name }) => vhost === queue.vhost && name === queue.name;
  return kinds[findings.find((one) => kinds[one.kind] && (one.objects || [one]).some(isOfQueue))?.kind];
}

// The view of one of a finding's objects: {href, action}, or nothing. Who may not see a node gets no evidence of it.
export function placeOf({ object, cause }, { vhost, name, evidence }) {
  return {
    queue: () => ({ href: link("queues", vhost, name), action: t("Open queue") }),
    exchange: () => ({ href: link("exchanges", vhost, name), action: t("Open exchange") }),
    node: () => evidence && { href: link("nodes", name), action: t("Open node") },
    vhost: () => ({ href: link("vhosts", name), action: t("Open virtual host") }),
    connection: () => ({ href: link("connections", name), action: t("Open connection") }),
    link: () => (cause === "shovel" ? { href: "#/shovels", action: t("Open shovels") } : { href: "#/federation", action: t("Open federation") }),
  }[object]?.();
}
