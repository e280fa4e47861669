// SPDX-License-Identifier: Apache-2.0
// Gets a new access token before the old one expires. All tabs share one refresh token, and a provider that sees one twice
// takes it for stolen and ends the login. So one tab renews, and the others get the result from it.
import { askOtherTabs, currentLogin, keepLogin, offerLogin, scoped } from "./session.js";

const EARLY_MS = 60000;
const URGENT_MS = 2000; // a request with such a token might arrive too late
const RETRY_MS = 5000;
const HOLD_MS = 60000; // so long the used refresh token stays locked

const pause = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });
const isDue = (signOn) => signOn?.refreshToken && Date.now() > signOn.expires - Math.min(EARLY_MS, (signOn.expires - signOn.issued) / 2);

async function askProvider(login) {
  const changes = await (await import("./sign_on.js")).refresh(login.signOn);
  if (currentLogin()?.since !== login.since) return; // the user has logged out meanwhile
  keepLogin({ ...login, ...changes });
  offerLogin();
}

async function waitForOtherTab({ signOn }) {
  const until = Date.now() + RETRY_MS;
  while (currentLogin()?.signOn?.issued === signOn.issued && Date.now() < until) await Promise.all([askOtherTabs(250), pause(250)]);
}

const renew = (login) => new Promise((done) => {
  navigator.locks.request(scoped(`renewal ${login.signOn.issued}`), { ifAvailable: true }, async (lock) => {
    if (!lock) return waitForOtherTab(login).then(done);
    const hasAnswered = await askProvider(login).then(() => true, () => false);
    done();
    return pause(hasAnswered ? HOLD_MS : RETRY_MS);
  });
});

let renewal = null;

// The value of the Authorization header, or null. It waits only if the token is about to expire.
export async function authorization() {
  const login = currentLogin();
  if (!isDue(login?.signOn)) return login?.authorization ?? null;
  renewal = renewal || renew(login).then(() => { renewal = null; });
  if (Date.now() > login.signOn.expires - URGENT_MS) await renewal;
  return currentLogin()?.authorization ?? null;
}
