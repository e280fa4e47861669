# SPDX-License-Identifier: Apache-2.0
"""The differences that are meant, by their reasons. Each pattern is searched in "setup: login: action: difference"."""
import re

KNOWN = {
    # ---- TokkiMQ is stricter
    "No redirect leads from HTTPS to HTTP, where passwords could be read and keys forged.": r"away from TLS: ",
    "The answer 'allowed' is not 'allow' with the tag 'ed'.": r"^http: almost: ",
    "A token without a numeric exp would never expire; auth_oauth2.require_exp = false allows one without exp.":
        r": (no exp|exp as text): .*: allowed.* against (no login|status 401)$",
    "A token is not valid before its nbf (RFC 7519).": r": early: .*: allowed.* against (no login|status 401)$",
    "A claim in a scope is no pattern, so users cannot choose their own permissions.":
        r": star in a variable: .*: allowed against refused$",
    "A variable in an LDAP match is no regular expression, so clients cannot choose what matches.":
        r"^ldap with variables: a\.b: .*: allowed against refused$",
    "A variable in a DN is escaped, so a name cannot change the DN, and one with a comma works.":
        r": doe, jo in shop: ",
    "An administrator who declares over HTTP needs access to the vhost, as over AMQP, so the backend is asked.":
        r": http declares.*: adds (GET http:/vhost |search .*-users,)",
    "Tokens with unknown keys cause at most one download in 5 seconds, which starts at the discovery document.":
        r": unknown key: .*: (adds|lacks) GET https:/(keys|\.well-known)",
    # ---- TokkiMQ accepts what the operator has meant
    "A bad signature causes a download, at most every 5 seconds, since an old key id may have a new key.":
        r" an issuer: forged: .*: adds GET https:/(keys|\.well-known)",
    "A user without one of the preferred claims is named by sub, as in RabbitMQ 3.13, and not 'unknown'.":
        r"^oauth2 with filed keys: .*: allowed as unknown \S+ against allowed as erin ",
    "additional_scopes_key may name a claim that has dots, as in RabbitMQ 3.13.": r": dotted name: .* against allowed",
    "{'not', {exists, DN}} is true if there is no such entry. In RabbitMQ it can never be.":
        r"^ldap with negations: anna: 0-9-1 declares: refused against allowed$",
    "With user_bind_pattern alone, queries bind by that pattern. RabbitMQ binds with the bare name, and fails.":
        r"^ldap with a bind pattern and no DN: .*: (no login against allowed|lacks bind \| anna \|)",
    # ---- other requests lead to the same verdict
    "A publish over the HTTP API names the client's address, and not 'unknown'.":
        r": http publishes: (lacks|adds) GET http:/vhost ip=",
    "MQTT and STOMP check the password before the vhost, so strangers do not learn which vhosts exist.":
        r" in nowhere: (mqtt|stomp) .*: adds GET http:/user ",
    "The topic of a will is checked at CONNECT, too.": r": mqtt loses the right to its will: adds GET http:/topic ",
    "The cache also serves AMQP. RabbitMQ 4.2's misses, because the client's socket is part of its key.":
        r" behind a cache: (anna: 0-9-1 gets a secret|again: 0-9-1 [a-z ]+): lacks ",
    "Anonymous searches follow an anonymous bind, because one pool of connections serves all.": r": adds bind \|  \| $",
}


def reason_for(difference):
    return next((reason for reason, pattern in KNOWN.items() if re.search(pattern, difference)), None)
