// SPDX-License-Identifier: Apache-2.0
// The login of this tab, and how the tabs of a browser share it. Passwords and tokens are in sessionStorage only, so they
// go with the last tab. A new tab asks the others for them.
//
// A login is {authorization, since, epoch, signOn}. `since` also identifies it. `signOn` is there for single sign-on.

export const home = new URL(".", location.href).href;
// Brokers behind one proxy differ by their path, and must not get each other's passwords.
export const scoped = (name) => new URL(home).pathname.slice(1) + name;

const AUTHORIZATION = scoped("authorization");
const DETAILS = scoped("login");
// A logout changes this lasting value, which voids all earlier logins, also those of tabs that are asleep or closed.
const EPOCH = scoped("epoch");

const tabs = new BroadcastChannel(scoped("tabs"));
const epoch = () => localStorage.getItem(EPOCH);

export function currentLogin() {
  const authorization = sessionStorage.getItem(AUTHORIZATION);
  const login = { since: 0, epoch: null, ...JSON.parse(sessionStorage.getItem(DETAILS)), authorization };
  if (authorization && login.epoch === epoch()) return login;
  forgetLogin();
  return null;
}

export function keepLogin({ authorization, ...details }) {
  sessionStorage.setItem(AUTHORIZATION, authorization);
  sessionStorage.setItem(DETAILS, JSON.stringify(details));
}

export const beginLogin = (authorization, signOn) => keepLogin({ authorization, signOn, since: Date.now(), epoch: epoch() });

export function forgetLogin() {
  sessionStorage.removeItem(AUTHORIZATION);
  sessionStorage.removeItem(DETAILS);
}

export function endLoginEverywhere() {
  localStorage.setItem(EPOCH, `${Date.now()} ${Math.random()}`);
  forgetLogin();
}

export const offerLogin = () => tabs.postMessage({ login: currentLogin() });

// Asks the other tabs, and resolves after the first answer or after `patience` ms. A later answer still counts.
export function askOtherTabs(patience) {
  tabs.postMessage({ isQuestion: true });
  return new Promise((resolve) => {
    const end = () => {
      tabs.removeEventListener("message", hear);
      resolve();
    };
    const hear = ({ data }) => { if (data.login) end(); };
    tabs.addEventListener("message", hear);
    setTimeout(end, patience);
  });
}

const hasNewerTokens = (theirs, ours) => theirs.since === ours.since && theirs.signOn?.issued > ours.signOn?.issued;

// isAccepted(): has the broker accepted this tab's login? onArrival: it has got one from another tab. onEnd: one has logged out.
export function joinOtherTabs({ isAccepted, onArrival, onEnd }) {
  tabs.addEventListener("message", ({ data: { isQuestion, login } }) => {
    const ours = currentLogin();
    if (isQuestion && isAccepted()) offerLogin();
    if (!login || login.epoch !== epoch() || (ours && !hasNewerTokens(login, ours))) return;
    keepLogin(login);
    if (!ours) onArrival();
  });
  const check = () => { if (!currentLogin()) onEnd(); };
  addEventListener("storage", ({ key }) => { if (key === EPOCH) check(); });
  addEventListener("pageshow", ({ persisted }) => { if (persisted) check(); });
}
