#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 240
// Tabs share a login, and single sign-on works with a real OpenID Connect provider.
import assert from "node:assert/strict";
import { check, main, picture, until } from "./lib.mjs";
import { startProvider } from "./provider.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const BACKENDS = `
  auth_backends.1 = oauth2
  auth_backends.2 = internal
  auth_oauth2.additional_scopes_key = roles
  management.oauth_enabled = true`;

async function logInAs(page, way, account) {
  await button(page, way).click();
  await page.getByLabel("Account").fill(account);
  await button(page, "Continue").click();
}

async function logOut(page, user) {
  await button(page, user).click();
  await button(page, "Log out").click();
}

check("a second tab is logged in, and a logout ends all tabs", async ({ open }) => {
  const first = await open({ user: null });
  await first.goto("/");
  await first.getByLabel("Username").fill("guest");
  await first.getByLabel("Password").fill("guest");
  await button(first, "Log in").click();
  await button(first, "guest").waitFor();
  const [second, away] = [await open({ beside: first }), await open({ beside: first })];
  for (const page of [second, away]) {
    await page.goto("/#/exchanges");
    await page.getByRole("link", { name: "amq.topic" }).waitFor();
  }
  assert.deepEqual(await first.context().storageState(), { cookies: [], origins: [] }, "nothing lasting is stored");
  await away.goto("about:blank"); // it misses the logout
  await logOut(second, "guest");
  await first.getByLabel("Username").waitFor();
  await away.goto("/");
  await away.getByLabel("Username").waitFor();
  for (const page of [first, second, away]) assert.equal(await page.evaluate(() => sessionStorage.length), 0);
});

check("single sign-on: code flow, refresh in two tabs, logout", async ({ open, ownBroker, atEnd }) => {
  const provider = await startProvider("rabbitmq");
  atEnd(provider.stop);
  const broker = await ownBroker(`${BACKENDS}
    management.path_prefix = /mq
    management.disable_basic_auth = true
    management.oauth_client_id = rabbitmq-page
    management.oauth_authorization_endpoint_params.audience = a&b
    management.oauth_token_endpoint_params.tenant = north
    auth_oauth2.resource_server_id = rabbitmq
    auth_oauth2.issuer = ${provider.issuer}`);
  const home = `${new URL(broker.url).origin}/mq`;
  provider.register(home);
  const page = await open({ user: null });
  await page.goto(`${home}/#/exchanges`);
  await button(page, "Log in with single sign-on").waitFor();
  assert.equal(await page.getByLabel("Password").count(), 0);
  await logInAs(page, "Log in with single sign-on", "alice");
  await page.getByRole("link", { name: "amq.topic" }).waitFor();
  assert.equal(page.url(), `${home}/#/exchanges`);
  const [{ query }] = provider.all("authorization");
  assert.deepEqual([query.code_challenge_method, query.audience, query.scope], ["S256", "a&b", "openid profile"]);
  assert.ok(query.nonce, "some providers demand a nonce");
  assert.equal(provider.all("authorization_code")[0].body.tenant, "north");

  const second = await open({ beside: page });
  await second.goto(`${home}/#/exchanges`);
  await button(second, "alice").waitFor();
  // The clock is the context's, so both tabs find the token due at once. The provider refuses a refresh token that it has seen.
  for (const round of [1, 2]) {
    await page.clock.setSystemTime(Date.now() + round * 3570000);
    await until(() => provider.all("refresh_token").length >= round, "a refresh");
    const bearer = `Bearer ${provider.all("refresh_token")[round - 1].token}`;
    for (const tab of [page, second]) await tab.waitForFunction((wanted) => sessionStorage.getItem("mq/authorization") === wanted, bearer);
  }
  const [answer] = await Promise.all([second.waitForResponse(/api\/queues/), second.getByRole("link", { name: "Queues and Streams" }).click()]);
  assert.deepEqual([answer.status(), answer.request().headers().authorization], [200, `Bearer ${provider.all("refresh_token")[1].token}`]);
  assert.deepEqual([provider.all("refresh_token").length, provider.all("refusal")], [2, []]);

  await logOut(page, "alice");
  await button(second, "Log in with single sign-on").waitFor();
  await button(page, "End session").waitFor();
  assert.equal(provider.all("revocation").length, 1);
  await button(page, "End session").click();
  await button(page, "Log in with single sign-on").click();
  await page.getByLabel("Account").waitFor();
});

check("single sign-on: several providers, refusals, a portal", async ({ open, ownBroker, atEnd }) => {
  const [staff, partners] = [await startProvider("shop"), await startProvider("depot", { secret: "of-the-depot" })];
  atEnd(staff.stop);
  atEnd(partners.stop);
  const { url, log } = await ownBroker(`${BACKENDS}
    auth_oauth2.oauth_providers.staff.issuer = ${staff.issuer}
    auth_oauth2.oauth_providers.partners.issuer = ${partners.issuer}
    auth_oauth2.default_oauth_provider = staff
    auth_oauth2.resource_servers.1.id = shop
    auth_oauth2.resource_servers.2.id = depot
    auth_oauth2.resource_servers.2.oauth_provider_id = partners
    auth_oauth2.resource_servers.3.id = portal
    management.oauth_disable_basic_auth = false
    management.oauth_client_id = shop-page
    management.oauth_resource_servers.shop.label = Staff
    management.oauth_resource_servers.depot.label = Partners
    management.oauth_resource_servers.depot.oauth_client_id = depot-page
    management.oauth_resource_servers.depot.oauth_client_secret = of-the-depot
    management.oauth_resource_servers.portal.oauth_initiated_logon_type = idp_initiated
    management.oauth_resource_servers.portal.oauth_provider_url = ${partners.issuer}/portal`);
  for (const provider of [staff, partners]) provider.register(url);
  const page = await open({ user: null });
  page.mayLog = /401|ERR_CONNECTION/;
  const ways = async () => {
    await page.locator(".door .btn.main").waitFor();
    return page.locator(".door .ways .btn").allTextContents();
  };
  await page.goto(url);
  assert.deepEqual(await ways(), ["Log in with Staff", "Log in with Partners", "Log in with portal", "Log in"]);
  await picture(page, "login-providers");
  await page.goto(`${url}/login?strict_auth_mechanism=oauth2:depot`);
  assert.deepEqual(await ways(), ["Log in with Partners"]);
  await page.goto(`${url}/login?preferred_auth_mechanism=basic`);
  assert.equal((await ways())[0], "Log in");

  await logInAs(page, "Log in with Staff", "");
  await page.getByText("Single sign-on failed: no account was named").waitFor();
  await logInAs(page, "Log in with Staff", "visitor");
  await page.getByText("This account has no access").waitFor();
  await picture(page, "login-refused");
  await button(page, "Use another account").click();
  await button(page, "End session").click();
  await ways();
  staff.stop();
  await button(page, "Log in with Staff").click();
  await page.getByText(`Cannot reach the identity provider at ${staff.issuer}`).waitFor();
  await logInAs(page, "Log in with Partners", "bob");
  await button(page, "bob").waitFor();

  // A portal of another site posts a token.
  const [{ token }] = partners.all("authorization_code");
  partners.portal = `<!doctype html><link rel="icon" href="data:,"><form method="post" action="${url}/login">
    <button name="access_token" value="${token}">Open</button><button name="access_token" value="${token}x">Forged</button></form>`;
  const other = await open({ user: null });
  await other.goto(url);
  await button(other, "Log in with portal").click();
  await button(other, "Forged").click();
  await other.getByText("This account has no access").waitFor();
  await button(other, "Log in with portal").click();
  await button(other, "Open").click();
  await button(other, "bob").waitFor();
  assert.deepEqual(await other.context().cookies(url), []);
  await logOut(other, "bob");
  await button(other, "Open").waitFor();
  for (const secret of [token, "of-the-depot"]) assert.ok(!log().includes(secret));
});

await main();
