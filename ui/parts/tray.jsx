// SPDX-License-Identifier: Apache-2.0
// What was done just now, and long work that goes on: always in the same place.
import { Component, h } from "preact";
import { get, path, remove } from "../lib/api.js";
import { noteChange } from "../lib/changes.js";
import { set, state, subscribe } from "../lib/store.js";
import { t } from "../lib/text.js";

const NOTICE_MS = 6000;
const UNDO_MS = 20000;
const NOTICES_MAX = 3;
const JOBS_MS = 1000;
const IDLE_JOBS_MS = 15000; // others may start jobs, too

let lastNotice = 0;

// Tell what happened. `isBad`: it did not work; stays until it is closed. `undo()` brings back what was there.
export function tell(text, { isBad = false, undo = null } = {}) {
  const id = ++lastNotice;
  const older = state.notices.filter((notice) => notice.isBad || notice.undo);
  set({ notices: [{ id, text, isBad, undo }, ...older].slice(0, NOTICES_MAX) });
  if (!isBad) setTimeout(() => dismiss(id), undo ? UNDO_MS : NOTICE_MS);
}
const dismiss = (id) => set({ notices: state.notices.filter((notice) => notice.id !== id) });

// Do something and tell how it ended. Returns whether it worked.
export async function act(work, done, undo) {
  try {
    await work();
    if (done) tell(done, { undo });
    return true;
  } catch (refusal) {
    tell(refusal.message, { isBad: true });
    return false;
  }
}

const JOB_TEXTS = {
  delete: "Deleting messages from {queue}",
  copy: "Copying messages from {queue}",
  move: "Moving messages from {queue}",
  requeue: "Moving messages to the end of {queue}",
  "return-dead-letters": "Returning dead letters from {queue}",
  undo: "Restoring messages to {queue}",
  fork: "Forking {queue}",
  rewind: "Rewinding {queue}",
  "delete-delayed": "Deleting messages from {queue}",
  "deliver-now": "Delivering delayed messages of {queue}",
};

// A job does not know how many messages it has still to read.
const Job = ({ job, onStop }) => (
  <li>
    <span>{t(JOB_TEXTS[job.action], { queue: job.exchange || job.queue })}{job.warning && <p class="bad">{t("Warning: {warning}", job)}</p>}</span>
    <small>{job.messages_done > 0 && t("{n} so far", { n: job.messages_done })}</small>
    <button class="btn plain" onClick={onStop}>{t("Stop")}</button>
  </li>
);

const Notice = ({ notice }) => (
  <li role={notice.isBad ? "alert" : null}>
    <span class={notice.isBad ? "bad" : ""}>{notice.text}</span><small />
    <button class="btn plain" onClick={() => { dismiss(notice.id); if (notice.undo) notice.undo(); }}>{notice.undo ? t("Undo") : t("Close")}</button>
  </li>
);

const DONE = {
  delete: "Deleted {n} {n:message|messages} from {queue}",
  copy: "Copied {n} {n:message|messages} to {to}",
  move: "Moved {n} {n:message|messages} to {to}",
  requeue: "Moved {n} {n:message|messages} to the end of {queue}",
  "return-dead-letters": "Returned {n} dead {n:letter|letters} from {queue}",
  undo: "Restored {n} {n:message|messages} to {queue}",
  fork: "Forked {queue} into {to} with {n} {n:message|messages}",
  rewind: "Replayed {n} acknowledged {n:message|messages} into {to}",
  "delete-delayed": "Deleted {n} {n:message|messages} from {queue}",
  "deliver-now": "Delivered {n} delayed {n:message|messages} of {queue}",
};

// [how a job has ended, whether that is bad]
function outcomeOf({ action, state: how, queue, to_queue: toQueue, to_exchange: toExchange, messages_done: n, messages_left: left, reason }) {
  if (how === "failed") return [t("{queue}: {reason}", { queue, reason }), true];
  if (left > 0) return [t("{queue}: {n} done, but {left} refused and left in place ({reason})", { queue, n, left, reason }), true];
  if (how === "stopped") return [t("Stopped after {n} {n:message|messages}.", { n })];
  if (n === 0 && action !== "fork" && action !== "undo") return [t("No matching messages in {queue}", { queue })];
  return [t(DONE[action], { n, queue, to: toQueue || toExchange })];
}

function tellEnd(job) {
  const [text, isBad] = outcomeOf({ ...job, queue: job.exchange || job.queue });
  if (job.warning) tell(`${text.replace(/\.$/, "")}. ${t("Warning: {warning}", job)}`, { isBad: true });
  else tell(text, { isBad });
}

// Work goes on when the page is closed, and is there again when it opens.
let jobTimer = null;
let jobTurn = 0; // an answer from before a job began does not know it
async function watchJobs() {
  clearTimeout(jobTimer);
  const turn = ++jobTurn;
  const before = state.jobs;
  const all = state.user && !document.hidden ? await get("jobs").catch(() => before) : before;
  if (turn !== jobTurn) return;
  const jobs = all.filter((job) => job.state === "running" || before === all);
  const ended = all.filter((job) => !jobs.includes(job) && before.some(({ id }) => id === job.id));
  jobTimer = setTimeout(watchJobs, jobs.length ? JOBS_MS : IDLE_JOBS_MS);
  if (jobs.length || before.length) set({ jobs });
  ended.forEach(tellEnd);
  if (ended.length) noteChange();
}

// One that was started here may have ended before anybody asks how far it is.
export function noteJob(job) {
  set({ jobs: [...state.jobs.filter(({ id }) => id !== job.id), job] });
  watchJobs();
}

export class Tray extends Component {
  componentDidMount() {
    this.leave = subscribe(() => this.setState({}));
    watchJobs();
  }

  componentWillUnmount() {
    this.leave();
    clearTimeout(jobTimer);
    jobTurn++;
  }

  stop(job) {
    act(() => remove(path`jobs/${job.id}`)).then(watchJobs);
  }

  render() {
    const { notices, jobs } = state;
    return (
      <ul class="tray" aria-live="polite" hidden={!notices.length && !jobs.length}>
        {notices.map((notice) => <Notice key={notice.id} notice={notice} />)}
        {jobs.map((job) => <Job key={"job" + job.id} job={job} onStop={() => this.stop(job)} />)}
      </ul>
    );
  }
}
