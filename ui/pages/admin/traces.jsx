// SPDX-License-Identifier: Apache-2.0
// Messages that are written to files while they pass.
import { h } from "preact";
import { download, path, remove } from "../../lib/api.js";
import { isInVhost } from "../../lib/chosen_vhost.js";
import { bytes } from "../../lib/format.js";
import { live } from "../../lib/live.jsx";
import { t } from "../../lib/text.js";
import { readNumber } from "../../lib/units.js";
import { Section } from "../../parts/basics.jsx";
import { Danger } from "../../parts/danger.jsx";
import { Entry, firstVhost } from "../../parts/request_form.jsx";
import { EditableList } from "../../parts/editable_list.jsx";
import { act } from "../../parts/tray.jsx";

const where = ({ vhost, name }) => path`traces/${vhost}/${name}`;
const toOrder = ({ format, pattern, max_payload_bytes: most }) => ({ format, pattern, ...(most ? { max_payload_bytes: readNumber(most) } : {}) });
const START = { name: "", format: "text", pattern: "#", max_payload_bytes: "1,000" };

const Running = ({ traces, vhosts, refresh }) => (
  <EditableList title={t("Traces")} rows={traces.filter(isInVhost)} keyOf={where} nameOf={({ name }) => name}
    hint={t("A trace writes a copy of each published or delivered message to a file. This reduces throughput, so stop it when you are done.")}
    empty={t("No traces are running.")}
    columns={[
      { title: "Name", draw: ({ name }) => name },
      { title: "Virtual host", draw: ({ vhost }) => vhost },
      { title: "Messages", draw: ({ pattern }) => <code>{pattern}</code> },
      { title: "Format", draw: ({ format }) => format },
    ]}
    add={t("Start a trace")} start={{ ...START, vhost: firstVhost(vhosts) }}
    toForm={(row) => ({ ...row, max_payload_bytes: String(row.max_payload_bytes ?? "") })}
    needs={{ name: t("Enter a name"), pattern: t("Enter # for all messages") }}
    check={({ max_payload_bytes: most }) => (most && !(readNumber(most) >= 0) ? { max_payload_bytes: t("Enter a number, or leave it empty") } : {})}
    save={(values, put) => put(where(values), toOrder(values))} take={(row) => remove(where(row))}
    fields={(isNew) => [
      <Entry name="name" width="h" title={t("Name")} disabled={!isNew} hint={t("Also used as the file name.")} />,
      <Entry name="vhost" width="h" title={t("Virtual host")} disabled={!isNew} choices={vhosts.map(({ name }) => [name, name])} />,
      <Entry name="pattern" class="mono" title={t("Messages")} hint={t("# traces everything, publish.orders traces publishes to orders, and deliver.# traces deliveries.")} />,
      <Entry name="format" width="h" title={t("Format")} choices={[["text", t("text")], ["json", "JSON"]]} />,
      <Entry name="max_payload_bytes" width="h" title={t("Max payload bytes")} inputmode="numeric" placeholder={t("all")} />,
    ]} remove="Stop" taken="Stopped {name}" canChange refresh={refresh} />
);

const Files = ({ files, refresh }) => (
  <Section title={t("Files")}>
    {files.length === 0 ? <p class="none">{t("None.")}</p> : (
      <table class="fold">
        <thead><tr><th>{t("File")}</th><th class="num">{t("Size")}</th><th><span class="sr">{t("Delete")}</span></th></tr></thead>
        <tbody>
          {files.map(({ name, size }) => (
            <tr key={name}>
              <td class="name"><a href="#/traces" onClick={(e) => { e.preventDefault(); act(() => download(path`trace-files/${name}`, name)); }}>{name}</a></td>
              <td class="num total">{bytes(size)}</td>
              <td class="num time"><Danger title={t("Delete")} loss={t("Delete {size}", { size: bytes(size) })} onClick={() => act(() => remove(path`trace-files/${name}`), t("Deleted {name}", { name })).then(refresh)} /></td>
            </tr>
          ))}
        </tbody>
      </table>
    )}
  </Section>
);

export const Traces = live(() => ({ traces: "traces", files: "trace-files", vhosts: "vhosts?columns=name&sort=name" }), ({ traces, files, vhosts, refresh }) => (
  <div class="stack">
    <h1 class="sr">{t("Tracing")}</h1>
    <Running traces={traces} vhosts={vhosts} refresh={refresh} />
    <Files files={files} refresh={refresh} />
  </div>
));
