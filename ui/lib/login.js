// SPDX-License-Identifier: Apache-2.0
// Logging in and out: with a password, through a provider, or with the login of another tab. What went wrong is left in
// `state.loginTrouble` as {kind, ...}, which the login page puts into words.
import { get } from "./api.js";
import { isOfPortal, readLoginRules } from "./login_rules.js";
import { authorization } from "./renewal.js";
import { readUser } from "./rights.js";
import { askOtherTabs, beginLogin, currentLogin, endLoginEverywhere, forgetLogin, home, joinOtherTabs, offerLogin } from "./session.js";
import { set, state } from "./store.js";

const CALLBACK = "#/login-callback"; // src/admin/api/access/sign_on.c leads here
const OTHER_TABS_MS = 150;

const showLogin = (loginTrouble = null) => set({ user: null, vhost: "", loginTrouble });

// Asks the broker who this tab's login is. `kind` is the trouble if it refuses.
async function enter(kind) {
  const { signOn } = currentLogin() || {};
  try {
    await readUser();
    if (currentLogin()) offerLogin();
    else showLogin(); // another tab has logged out meanwhile
  } catch ({ status, message }) {
    forgetLogin();
    showLogin(status === 401 ? { kind, signOn } : { kind: status === 0 ? "silence" : "broker", message });
  }
}

export function logIn(name, password) {
  beginLogin("Basic " + btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`))));
  return enter("password");
}

export async function logInAt(server) {
  if (isOfPortal(server)) return location.assign(server.oauth_provider_url);
  // Elsewhere browsers offer no SHA-256, which PKCE needs.
  if (!isSecureContext) return showLogin({ kind: "insecure" });
  try {
    return location.assign(await (await import("./sign_on.js")).loginAddress(server));
  } catch ({ message }) {
    return showLogin({ kind: "unreachable", url: server.oauth_metadata_url || server.oauth_provider_url, message });
  }
}

// Or the next login would be the same user's again, without a question.
export async function logOutAtProvider(signOn) {
  const { server } = signOn;
  try {
    const address = isOfPortal(server) ? server.oauth_provider_url : await (await import("./sign_on.js")).logoutAddress(signOn);
    if (address) location.assign(address);
  } catch {
    showLogin({ kind: "logout" });
  }
}

export function logOut() {
  const { signOn } = currentLogin() || {};
  endLoginEverywhere();
  showLogin();
  if (signOn?.server) logOutAtProvider(signOn);
}

// After a 401, which may also mean that the user lacks a tag for one request.
export async function checkLogin() {
  const refusal = await get("whoami").then(() => null, (error) => error);
  if (refusal?.status !== 401 || !state.user) return;
  forgetLogin();
  showLogin({ kind: "ended" });
}

// The clock is polled, because timers stand still while a computer sleeps.
function watchClock() {
  const minutes = state.user?.login_session_timeout;
  const login = state.user && currentLogin();
  if (!login) return;
  if (minutes && Date.now() - login.since >= minutes * 60000) {
    endLoginEverywhere();
    showLogin({ kind: "ended" });
  } else {
    authorization(); // renews the token of a tab that asks for nothing
  }
}

async function returnFromProvider(servers) {
  const query = location.hash.slice(CALLBACK.length + 1);
  history.replaceState(null, "", home);
  try {
    const login = await (await import("./sign_on.js")).finishLogin(servers, query);
    beginLogin(login.authorization, login.signOn);
    history.replaceState(null, "", home + login.view);
    await enter("token");
  } catch (error) {
    showLogin({ kind: "provider", message: error.error_description || error.message });
  }
}

// Before the first view is drawn. Who was logged in before a reload, or is in another tab, still is.
export async function resumeLogin() {
  let hasStarted = false;
  joinOtherTabs({
    isAccepted: () => Boolean(state.user),
    onArrival: () => { if (hasStarted) enter("ended"); },
    onEnd: () => showLogin(),
  });
  setInterval(watchClock, 1000);
  // Another tab may have renewed the tokens while this one was away.
  const needsOthers = !currentLogin() || currentLogin().signOn;
  const [{ token, ...rules }] = await Promise.all([readLoginRules(), needsOthers && askOtherTabs(OTHER_TABS_MS)]);
  const refusedByPortal = new URLSearchParams(location.search).get("error");
  set({ loginRules: rules });
  if (location.hash.startsWith(CALLBACK) && rules.servers.length) {
    await returnFromProvider(rules.servers);
  } else if (token) {
    beginLogin(`Bearer ${token}`, { server: rules.servers.find(isOfPortal) });
    await enter("token");
  } else if (refusedByPortal) {
    history.replaceState(null, "", home + location.hash);
    forgetLogin();
    showLogin({ kind: refusedByPortal });
  }
  hasStarted = true;
  if (!state.user && currentLogin()) await enter("ended");
}
