// SPDX-License-Identifier: Apache-2.0
// All that is declared and set, as a file: out of the broker and into it.
import { Component, h } from "preact";
import { download, path, post } from "../../lib/api.js";
import { live } from "../../lib/live.jsx";
import { t } from "../../lib/text.js";
import { Section } from "../../parts/basics.jsx";
import { Entry, RequestForm } from "../../parts/request_form.jsx";

const KINDS = {
  users: "{n} {n:user|users}", vhosts: "{n} {n:virtual host|virtual hosts}", permissions: "{n} {n:permission|permissions}",
  exchanges: "{n} {n:exchange|exchanges}", queues: "{n} {n:queue|queues}", bindings: "{n} {n:binding|bindings}",
  policies: "{n} {n:policy|policies}", parameters: "{n} {n:parameter|parameters}",
};

const summary = (definitions) =>
  Object.keys(KINDS).filter((kind) => (definitions[kind] || []).length).map((kind) => t(KINDS[kind], { n: definitions[kind].length })).join(", ");

// The broker gets the bytes and judges them. This reads them only for the summary, and gives up on what it cannot read.
function preview(bytes) {
  const [first, second] = new Uint8Array(bytes);
  const encoding = first === 0xff || second === 0 ? "utf-16le" : first === 0xfe || first === 0 ? "utf-16be" : "utf-8";
  const text = new TextDecoder(encoding).decode(bytes);
  try {
    return summary(JSON.parse(text.replace(/,(\s*[\]}])/g, "$1")));
  } catch {
    return null;
  }
}

const choices = (vhosts, all) => [["", all], ...vhosts.map(({ name }) => [name, name])];
const where = (vhost) => (vhost ? path`definitions/${vhost}` : "definitions");

const Export = ({ vhosts }) => (
  <Section title={t("Export")}>
    <p class="quiet lead">{t("Users, permissions, policies, exchanges, queues, bindings: everything but messages.")}</p>
    <RequestForm isOneOfMany start={{ vhost: "" }} button={t("Download definitions")}
      send={({ vhost }) => download(where(vhost), `definitions-${new Date().toISOString().slice(0, 10)}.json`)}>
      <Entry name="vhost" title={t("Virtual host")} choices={choices(vhosts, t("All, with users"))} />
    </RequestForm>
  </Section>
);

const Lines = ({ text }) => <ul class="lines">{text.split("\n").filter(Boolean).map((line) => <li>{line}</li>)}</ul>;

class Import extends Component {
  constructor(props) {
    super(props);
    this.choose = this.choose.bind(this);
    this.send = this.send.bind(this);
  }

  choose({ target }) {
    const [file] = target.files;
    if (file) this.reading = this.read(file);
  }

  async read(file) {
    const bytes = await file.arrayBuffer();
    this.setState({ file: file.name, says: preview(bytes), wrong: null, mistakes: null, notes: null });
    return bytes;
  }

  async send({ vhost }) {
    const bytes = await this.reading;
    if (!bytes) {
      this.setState({ wrong: t("Choose a file") });
      return;
    }
    try {
      const answer = await post(where(vhost), bytes);
      this.setState({ mistakes: null, notes: (answer && answer.notes) || "" });
    } catch (refusal) {
      this.setState({ mistakes: refusal.message, notes: null });
    }
  }

  render({ vhosts }, { file, says, wrong, mistakes, notes }) {
    const count = mistakes ? mistakes.split("\n").filter(Boolean).length : 0;
    return (
      <Section title={t("Import")}>
        <p class="quiet lead">{t("RabbitMQ's files work too. Users, permissions, policies and parameters in the file replace those of the same name. If there is any error, nothing is imported.")}</p>
        <RequestForm start={{ vhost: "" }} button={t("Import")} send={this.send}>
          <div>
            <label class="lab" for="definitions">{t("File")}</label>
            <input id="definitions" type="file" accept=".json,application/json" onChange={this.choose} aria-invalid={wrong ? "true" : null} aria-describedby="definitions-hint" />
            <p class={wrong ? "hint bad" : "hint"} id="definitions-hint" role="status">{wrong || (says !== undefined && says !== null && (says || t("The file contains no definitions.")))}</p>
          </div>
          <Entry name="vhost" title={t("Into")} choices={choices(vhosts, t("the virtual hosts named in the file"))} />
        </RequestForm>
        <div role="status">
          {mistakes && <p class="hint bad">{t("Nothing was imported: {n} {n:error|errors}.", { n: count })}</p>}
          {mistakes && <Lines text={mistakes} />}
          {notes !== null && notes !== undefined && <p class="hint">{notes ? t("Imported {file}, with warnings:", { file }) : t("Imported {file}.", { file })}</p>}
          {notes && <Lines text={notes} />}
        </div>
      </Section>
    );
  }
}

export const Definitions = live(() => ({ vhosts: "vhosts?columns=name&sort=name" }), ({ vhosts }) => (
  <div>
    <h1 class="sr">{t("Definitions")}</h1>
    <div class="two"><Export vhosts={vhosts} /><Import vhosts={vhosts} /></div>
  </div>
));
