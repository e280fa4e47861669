// SPDX-License-Identifier: Apache-2.0
// One line while the broker, or one of its nodes, does not answer. The last numbers stay readable.
import { h } from "preact";
import { time } from "../lib/format.js";
import { state } from "../lib/store.js";
import { t } from "../lib/text.js";

function tell({ silentSince, missingNodes: nodes }) {
  if (silentSince) return t("No response since {time}. Retrying.", { time: time(silentSince) });
  return nodes.length ? t("No answer from {nodes}. The figures on this page leave out {n:its|their} queues and clients.", { nodes: nodes.join(", "), n: nodes.length }) : "";
}

export const Silence = () => <p class="silence" role="status" hidden={!tell(state)}>{tell(state)}</p>;
