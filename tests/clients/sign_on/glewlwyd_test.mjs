#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 180
// Single sign-on to the management UI in Chromium, at a provider that this project has not written: Debian's Glewlwyd.
import assert from "node:assert/strict";
import { isInstalled, startGlewlwyd } from "./glewlwyd.mjs";

const lack = !process.env.TOKKI_BIN ? "starts a TokkiMQ" : !isInstalled && "no glewlwyd here (run tools/install-deps clients)";
if (lack) {
  console.log(`skipped: ${lack}`);
  process.exit(77);
}
const { check, main, until } = await import("../../page/lib.mjs");

const button = (page, name) => page.getByRole("button", { name, exact: true });
const PASSWORD = "a long password";
// Glewlwyd names the granted scopes as the token's audience, so one of them is the id of the resource server.
const SCOPES = ["rabbitmq", "rabbitmq.tag:management", "rabbitmq.configure:*/own-*"];

async function start({ ownBroker, atEnd }) {
  const provider = await startGlewlwyd(until, atEnd);
  const broker = await ownBroker(`
    auth_backends.1 = oauth2
    auth_oauth2.resource_server_id = rabbitmq
    auth_oauth2.issuer = ${provider.issuer}
    auth_oauth2.preferred_username_claims.1 = user_name
    management.oauth_enabled = true
    management.oauth_client_id = management
    management.oauth_scopes = openid ${SCOPES.join(" ")}`);
  const home = `${new URL(broker.url).origin}/`;
  for (const name of SCOPES) await provider.post("scope", { name, display_name: name, password_required: true, scheme: {} });
  await provider.post("user", { username: "alice", password: PASSWORD, scope: ["openid", ...SCOPES], enabled: true });
  await provider.post("client", {
    client_id: "management", name: "TokkiMQ", confidential: false, enabled: true, scope: [],
    redirect_uri: [`${home}js/oidc-oauth/login-callback.html`], post_logout_redirect_uris: [home],
    authorization_type: ["code", "refresh_token"],
  });
  return { provider, home };
}

check("a login, a refresh and a logout at Glewlwyd", async (tools) => {
  const { provider, home } = await start(tools);
  const page = await tools.open({ user: null });
  page.mayLog = /Failed to load resource/; // The provider's page asks whether there is a session, and gets 401.
  const authorization = () => page.evaluate(() => sessionStorage.getItem("authorization"));
  const declare = async (queue) => {
    const headers = { Authorization: await authorization() };
    return (await fetch(`${home}api/queues/%2F/${queue}`, { method: "PUT", headers, body: "{}" })).status;
  };

  await page.goto(`${home}#/exchanges`);
  await button(page, "Log in with single sign-on").click();
  await page.locator("#username").fill("alice");
  await page.locator("#password").fill(PASSWORD);
  await page.locator("#loginbut").click();
  await button(page, "Grant access").waitFor();
  for (const box of await page.getByRole("checkbox").all()) if (await box.isEnabled()) await box.check();
  await button(page, "Grant access").click();
  await page.getByRole("button", { name: "Continue" }).click();

  await button(page, "alice").waitFor();
  await page.getByRole("link", { name: "amq.topic" }).waitFor();
  assert.deepEqual([await declare("own-1"), await declare("other")], [201, 401]);

  const first = await authorization();
  await page.clock.setSystemTime(Date.now() + 3570000);
  await until(async () => await authorization() !== first, "a new access token");
  assert.equal(await declare("own-2"), 201);

  await button(page, "alice").click();
  await button(page, "Log out").click();
  await page.waitForURL(`${provider.url}/**`);
  // The provider names this address only if it has accepted the ID token and the address itself.
  await page.getByText(`Then you will be redirected to: ${home}`).waitFor();
  await page.goto(home);
  await button(page, "Log in with single sign-on").waitFor();
  assert.equal(await authorization(), null);
});

await main();
