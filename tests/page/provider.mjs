// SPDX-License-Identifier: Apache-2.0
// An OpenID Connect provider on loopback, by the package oidc-provider. Any name logs in, and "visitor" gets no tag.
import { generateKeyPairSync } from "node:crypto";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

const LOGIN_PAGE = '<!doctype html><link rel="icon" href="data:,"><form method="post"><input name="account" aria-label="Account"><button>Continue</button></form>';
const logoutPage = (form) => `<!doctype html><link rel="icon" href="data:,">${form}<button form="op.logoutForm" name="logout" value="yes">End session</button>`;

// Its tokens are for the resource server `audience`. `seen` lists what was asked of it.
export async function startProvider(audience, { secret } = {}) {
  const { default: Provider } = await import("oidc-provider");
  const server = createServer();
  await new Promise((resolve) => { server.listen(0, "127.0.0.1", resolve); });
  // Another name than the broker's, so that the browser takes it for another site.
  const self = { issuer: `http://localhost:${server.address().port}`, seen: [], portal: "" };
  const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });
  const scopes = `${audience}.tag:administrator ${audience}.read:*/*`;

  // The broker's address is known only when it runs, and it needs the issuer to start.
  self.register = (url) => {
    const provider = new Provider(self.issuer, {
      clients: [{
        client_id: `${audience}-page`, client_secret: secret, token_endpoint_auth_method: secret ? "client_secret_post" : "none",
        grant_types: ["authorization_code", "refresh_token"],
        redirect_uris: [`${url}/js/oidc-oauth/login-callback.html`], post_logout_redirect_uris: [`${url}/`],
      }],
      jwks: { keys: [{ ...key, kid: audience }] },
      cookies: { keys: ["only for this test"] },
      pkce: { required: () => true },
      clientBasedCORS: () => true,
      issueRefreshToken: () => true,
      rotateRefreshToken: true,
      findAccount: (_, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
      extraTokenClaims: (_, { accountId }) => ({ roles: accountId === "visitor" ? "" : scopes }),
      ttl: { AccessToken: 3600, IdToken: 3600, RefreshToken: 3600, Grant: 3600, Session: 3600, Interaction: 3600 },
      features: {
        devInteractions: { enabled: false },
        revocation: { enabled: true },
        rpInitiatedLogout: { logoutSource: (context, form) => { context.body = logoutPage(form); } },
        resourceIndicators: {
          defaultResource: () => "urn:broker",
          useGrantedResource: () => true,
          getResourceServerInfo: () => ({ scope: "", audience, accessTokenFormat: "jwt" }),
        },
      },
    });
    provider.on("grant.success", ({ oidc, body }) => self.seen.push({ what: oidc.params.grant_type, body: oidc.body, token: body.access_token }));
    provider.on("grant.error", (_, error) => self.seen.push({ what: "refusal", error }));
    provider.on("grant.revoked", () => self.seen.push({ what: "revocation" }));
    const answer = provider.callback();
    server.removeAllListeners("request").on("request", async (request, response) => {
      const { pathname, searchParams } = new URL(request.url, self.issuer);
      if (pathname === "/auth") self.seen.push({ what: "authorization", query: Object.fromEntries(searchParams) });
      if (pathname === "/portal") return response.setHeader("Content-Type", "text/html").end(self.portal);
      if (!pathname.startsWith("/interaction/")) return answer(request, response);
      if (request.method === "GET") return response.setHeader("Content-Type", "text/html").end(LOGIN_PAGE);
      const accountId = new URLSearchParams(await text(request)).get("account");
      if (!accountId) return provider.interactionFinished(request, response, { error: "access_denied", error_description: "no account was named" });
      const grant = new provider.Grant({ accountId, clientId: `${audience}-page` });
      grant.addOIDCScope("openid profile");
      return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
    });
  };
  self.all = (what) => self.seen.filter((event) => event.what === what);
  self.stop = () => {
    server.close();
    server.closeAllConnections();
  };
  return self;
}
