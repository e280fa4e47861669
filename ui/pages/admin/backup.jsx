// SPDX-License-Identifier: Apache-2.0
// A backup with messages: the broker writes it to its own machine or to S3, and this view shows how far it has come.
import { h } from "preact";
import { post, remove } from "../../lib/api.js";
import { bytes, duration, time } from "../../lib/format.js";
import { live } from "../../lib/live.jsx";
import { t } from "../../lib/text.js";
import { Section } from "../../parts/basics.jsx";
import { Entry, RequestForm } from "../../parts/request_form.jsx";
import { act } from "../../parts/tray.jsx";

const MB = 1e6;

const checkRate = ({ rate }) => (Number(rate) >= 0 && Number.isFinite(Number(rate)) ? {} : { rate: t("Enter a number, or leave it empty for no limit") });

const Start = ({ backup, refresh }) => (
  <Section title={t("New backup")}>
    <p class="quiet lead">{t("Backs up definitions and persistent messages while clients keep running. A second backup to the same directory copies only what is new.")}</p>
    <RequestForm start={{ path: backup.path || backup.schedule?.place || "", rate: backup.rate ? String(backup.rate / MB) : "" }} needs={{ path: t("Enter a directory") }}
      check={checkRate} blamed="path" button={t("Back up now")} onDone={refresh}
      send={({ path, rate }) => post("backup", { path: path.trim(), rate: Math.ceil(Number(rate) * MB) })}>
      <Entry name="path" title={t("Directory")} hint={t("A path on each node's machine, or s3://BUCKET/PREFIX.")} />
      <Entry name="rate" title={t("Rate limit in MB/s")} inputmode="decimal" />
    </RequestForm>
  </Section>
);

function outcome({ state, reason }) {
  if (state === "running") return t("The backup is running.");
  if (state === "done") return t("The backup is complete.");
  return t("No backup was made, and a previous one is unchanged: {reason}", { reason });
}

// What a failed backup had written is no backup, so its sizes are left out.
const details = (backup) => [
  [t("Directory"), backup.path],
  [t("Started at"), time(backup.started_at * 1000)],
  ...(backup.nodes?.length > 1 ? [[t("Nodes"), backup.nodes.join(", ")]] : []),
  ...(backup.state === "failed" ? [] : [
    [t("Backed up"), `${bytes(backup.bytes_done)} / ${bytes(backup.bytes)}`],
    [t("Copied this time"), bytes(backup.bytes_copied)],
  ]),
];

const Last = ({ backup, refresh }) => (
  <Section title={t("Last backup")}>
    <p class={backup.state === "failed" ? "why need" : "why"} role="status">{outcome(backup)}</p>
    <dl class="props">{details(backup).map(([title, value]) => [<dt>{title}</dt>, <dd>{value}</dd>])}</dl>
    {backup.state === "running" && <button class="btn" onClick={() => act(() => remove("backup")).then(refresh)}>{t("Stop")}</button>}
  </Section>
);

const Schedule = ({ place, interval, error, backups }) => (
  <Section title={t("Scheduled backups")}>
    <p class="quiet lead">{t("To {place}, every {interval}.", { place, interval: duration(interval) })}</p>
    {error && <p class="why need">{t("Last error: {error}", { error })}</p>}
    <table>
      <thead><tr><th>{t("Time")}</th><th>{t("Size")}</th></tr></thead>
      <tbody>{backups.map((kept) => <tr><td>{time(kept.time * 1000)}</td><td>{bytes(kept.bytes)}</td></tr>)}</tbody>
    </table>
  </Section>
);

export const Backup = live(() => ({ backup: "backup" }), (props) => (
  <div>
    <h1 class="sr">{t("Backup")}</h1>
    <div class="two"><Start {...props} />{props.backup.state !== "none" && <Last {...props} />}</div>
    {props.backup.schedule && <Schedule {...props.backup.schedule} />}
  </div>
), { period: 1000 });
