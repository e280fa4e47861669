/* SPDX-License-Identifier: Apache-2.0 */
/* Each question is answered from the catalog as it is now, or by the user's backend. */
#include "admin/request/mandate.h"

#include "base/clock.h"
#include "broker/session/access.h"
#include "broker/state/peers.h"

/* Under a pin of the catalog. */
static const struct setting *find_user(const struct mandate *mandate)
{
    return settings_find(catalog_settings(mandate->node->catalog), SETTING_USER,
                         identity_name(&mandate->caller.identity), STR(""));
}

/* The node of the login renews the verdicts (jobs/sponsor.h), unless it may run a release that does not. Under a pin. */
static void prepare_relayed(const struct node *node, struct rights *rights)
{
    if (peers_have_older(node, PEER_VERSION_0_12))
        rights_freeze(rights);
    else
        rights_let_expire(rights);
}

void mandate_init(struct mandate *mandate, struct node *node, const struct caller *caller,
                  enum caller_tag needed_tag, struct str vhost)
{
    const struct setting *user;
    struct reclaim_pin pin;

    *mandate = (struct mandate){.node = node, .caller = *caller, .needed_tag = needed_tag};
    mandate->caller.identity = identity_copy(&caller->identity);
    reclaim_pin(node->reclaim, &pin);
    if (rights_are_relayed(caller->identity.rights))
        prepare_relayed(node, caller->identity.rights);
    mandate->vhost = catalog_find_vhost(node->catalog, vhost);
    user = caller_identity(caller) ? find_user(mandate) : NULL;
    mandate->user_birth = user ? user->birth : 0;
    reclaim_unpin(node->reclaim, &pin);
}

void mandate_fini(struct mandate *mandate)
{
    identity_fini(&mandate->caller.identity);
}

/* ---- user and vhost ---- */

bool mandate_has_vhost(const struct mandate *mandate)
{
    struct reclaim_pin pin;
    bool has;

    reclaim_pin(mandate->node->reclaim, &pin);
    has = mandate->vhost && !catalog_view(mandate->vhost)->deleted;
    reclaim_unpin(mandate->node->reclaim, &pin);
    return has;
}

/* False: the user was deleted. The tags that another backend gave stay as they were at the login. */
static bool read_tags(const struct mandate *mandate, unsigned *tags)
{
    const struct identity *identity = caller_identity(&mandate->caller);
    const struct setting *setting;
    struct reclaim_pin pin;
    struct user user;
    bool exists;

    *tags = identity ? mandate->caller.tags : mandate->needed_tag;
    if (!identity || (identity->rights && mandate->user_birth == 0))
        return true;
    reclaim_pin(mandate->node->reclaim, &pin);
    setting = find_user(mandate);
    exists = setting && setting->birth == mandate->user_birth;
    if (exists && !identity->rights) {
        user_read(setting->value, &user);
        *tags = caller_tags_with_included(user_tag_bits(&user));
    }
    reclaim_unpin(mandate->node->reclaim, &pin);
    return exists;
}

bool mandate_has_user(const struct mandate *mandate)
{
    unsigned tags;

    return read_tags(mandate, &tags);
}

int mandate_check(const struct mandate *mandate, struct refusal *refusal)
{
    const struct identity *identity = &mandate->caller.identity;
    uint64_t expires_s = identity->rights ? rights_expire_s(identity->rights) : 0;
    const char *name = identity_text(identity);
    unsigned tags;

    if (!mandate_has_vhost(mandate))
        return refuse(refusal, REFUSAL_ACCESS_REFUSED, "its vhost was deleted");
    if (!read_tags(mandate, &tags))
        return refuse(refusal, REFUSAL_ACCESS_REFUSED, "user '%s' was deleted", name);
    if (!(tags & mandate->needed_tag))
        return refuse(refusal, REFUSAL_ACCESS_REFUSED, "user '%s' has lost a required tag", name);
    if (expires_s != 0 && clock_wall_ms() / 1000 >= expires_s)
        return refuse(refusal, REFUSAL_ACCESS_REFUSED, "the token of user '%s' has expired", name);
    return 0;
}

/* ---- permissions ---- */

struct access {
    enum permission what;
    const char *kind; /* "queue" or "exchange" */
    struct str name;
    const struct str *key;
};

/* Under a pin of the catalog. */
static int check_once(const struct mandate *mandate, const struct access *access,
                      struct refusal *refusal)
{
    const struct requester by = {.identity = caller_identity(&mandate->caller)};
    int rc = auth_may_enter(by.identity, mandate->vhost);
    const struct exchange *exchange;

    if (rc != 0)
        return refuse(refusal, rc == ERR_AGAIN ? REFUSAL_LATER : REFUSAL_ACCESS_REFUSED,
                      "access to vhost '%.*s' refused for user '%s'", STR_ARG(mandate->vhost->name),
                      identity_text(by.identity));
    if (check_permission(by, mandate->vhost, access->what, access->kind, access->name, refusal) !=
        0)
        return ERR_REFUSED;
    exchange = access->key ? view_find_exchange(catalog_view(mandate->vhost), access->name) : NULL;
    return exchange ? check_topic(by, mandate->vhost, access->what, exchange, *access->key, refusal)
                    : 0;
}

static int check_access(const struct mandate *mandate, const struct access *access,
                        struct refusal *refusal)
{
    const struct identity *identity = caller_identity(&mandate->caller);
    struct reclaim_pin pin;
    int rc;

    while (identity) {
        reclaim_pin(mandate->node->reclaim, &pin);
        rc = check_once(mandate, access, refusal);
        reclaim_unpin(mandate->node->reclaim, &pin);
        if (rc == 0 || refusal->code != REFUSAL_LATER || rights_are_relayed(identity->rights))
            return rc;
        rights_find_out(identity->rights);
    }
    return 0;
}

int mandate_check_reading(const struct mandate *mandate, struct str queue, struct refusal *refusal)
{
    return check_access(mandate, &(struct access){PERMISSION_READ, "queue", queue, NULL}, refusal);
}

int mandate_check_exchange(const struct mandate *mandate, enum permission what, struct str exchange,
                           const struct str *key, struct refusal *refusal)
{
    return check_access(mandate, &(struct access){what, "exchange", exchange, key}, refusal);
}

int mandate_check_writing(const struct mandate *mandate, struct str exchange, const struct str *key,
                          struct refusal *refusal)
{
    return mandate_check_exchange(mandate, PERMISSION_WRITE, exchange, key, refusal);
}
