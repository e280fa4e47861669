// SPDX-License-Identifier: Apache-2.0
// One line while the broker does not answer. The last numbers stay readable.
import { h } from "preact";
import { time } from "../lib/format.js";
import { state } from "../lib/store.js";
import { t } from "../lib/text.js";

export const Silence = () => (
  <p class="silence" role="status" hidden={!state.silentSince}>
    {state.silentSince ? t("No response since {time}. Retrying.", { time: time(state.silentSince) }) : ""}
  </p>
);
