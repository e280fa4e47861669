# SPDX-License-Identifier: Apache-2.0
# Files of auth/: users, passwords, SASL; the lists are explained in the root meson.build.

sources += files(
  'backend/backend.c',
  'backend/backend_cache.c',
  'backend/backend_http.c',
  'backend/backend_ldap.c',
  'backend/backend_oauth2.c',
  'backend/key_ring.c',
  'backend/ldap_client.c',
  'backend/ldap_query.c',
  'backend/resource_server.c',
  'backend/rich_request.c',
  'backend/scopes.c',
  'backend/token_key.c',
  'backend/workers.c',
  'login/chain.c',
  'login/identity.c',
  'login/login.c',
  'login/login_check.c',
  'login/rights.c',
  'user/address_range.c',
  'user/attempts.c',
  'user/grants.c',
  'user/loopback_users.c',
  'user/pace.c',
  'user/password.c',
  'user/password_rules.c',
  'user/pattern.c',
  'user/sasl.c',
  'user/user.c',
)

unit_tests += {
  'auth-address_range': files('user/address_range_test.c'),
  'auth-attempts': files('user/attempts_test.c'),
  'auth-identity': files('login/identity_test.c'),
  'auth-pace': files('user/pace_test.c'),
  'auth-password': files('user/password_test.c'),
  'auth-pattern': files('user/pattern_test.c'),
  'auth-scopes': files('backend/scopes_test.c'),
}
