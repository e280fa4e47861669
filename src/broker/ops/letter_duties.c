/* SPDX-License-Identifier: Apache-2.0 */
/* Each node has a setting of its own, so nodes that end their duties at the same time undo nothing of each other. */
#include "broker/ops/letter_duties.h"

#include "broker/metadata/agreed.h"
#include "broker/state/peers.h"
#include "core/table.h"

struct duty_names {
    uint8_t queue[sizeof(uint64_t)];
    uint8_t home[sizeof(uint32_t)];
};

static struct catalog_setting setting_of(const struct letter_duties *duties, uint32_t home,
                                         struct duty_names *names)
{
    store_u32(names->home, home);
    return (struct catalog_setting){.kind = SETTING_LAST_LETTERS,
                                    .name = queue_setting_name(duties->incarnation, names->queue),
                                    .second = str_of(names->home, sizeof names->home)};
}

/* ---- reading ---- */

static const struct setting *find_duty(const struct letter_duties *duties, uint32_t home)
{
    struct duty_names names;
    struct catalog_setting wanted = setting_of(duties, home, &names);

    return settings_find(duties->view->settings, wanted.kind, wanted.name, wanted.second);
}

bool letter_duties_are_possible(const struct node *node)
{
    struct peer_facts own;

    return node->agreed && !peers_have_older(node, PEER_VERSION_0_12) &&
           peer_find(node, node->home, &own);
}

struct str letter_duty_of(const struct letter_duties *duties, uint32_t home)
{
    const struct setting *duty = find_duty(duties, home);

    return duty ? duty->value : (struct str){0};
}

struct str letter_duty_find(const struct letter_duties *duties)
{
    return letter_duty_of(duties, duties->node->home);
}

uint64_t letter_duty_queue(const struct setting *duty, uint32_t home)
{
    struct cursor queue = cursor_of_str(duty->name);
    struct cursor node = cursor_of_str(duty->second);

    return cursor_u32(&node) == home ? cursor_u64(&queue) : 0;
}

/* The deleting node is the first, and the others follow by their numbers. */
bool letter_duties_have_earlier(const struct letter_duties *duties)
{
    const struct node *node = duties->node;
    struct peer_facts peer;
    struct hamt_iter iter;

    peers_iter_init(&iter, node);
    while (peer_next(&iter, &peer)) {
        const struct setting *duty = peer.home != node->home ? find_duty(duties, peer.home) : NULL;

        if (duty && (peer.home < node->home || !table_is_true(duty->value, DUTY_STANDS_BY)) &&
            peer_is_heard(node, peer.home))
            return true;
    }
    return false;
}

/* ---- changing ---- */

static void propose(const struct letter_duties *duties, enum catalog_command_kind kind,
                    uint32_t home, struct str description)
{
    struct duty_names names;
    struct catalog_command command = {.kind = (uint8_t)kind,
                                      .vhost = duties->vhost->name,
                                      .vhost_incarnation = duties->vhost->incarnation,
                                      .setting = setting_of(duties, home, &names)};

    command.setting.value = description;
    agreed_tell(duties->node->agreed, &command);
}

/* A group may still name a node that was removed, and nobody would end its duty. */
void letter_duty_give(const struct letter_duties *duties, uint32_t home, struct str description)
{
    struct peer_facts peer;

    if (peer_find(duties->node, home, &peer))
        propose(duties, CATALOG_SETTING_PUT, home, description);
}

void letter_duty_end(const struct letter_duties *duties, uint32_t home)
{
    if (find_duty(duties, home))
        propose(duties, CATALOG_SETTING_DELETE, home, STR(""));
}

/* This node's duty ends last, so that no other node takes its end for a reason to send. */
void letter_duties_end_all(const struct letter_duties *duties)
{
    struct peer_facts peer;
    struct hamt_iter iter;

    peers_iter_init(&iter, duties->node);
    while (peer_next(&iter, &peer))
        if (peer.home != duties->node->home)
            letter_duty_end(duties, peer.home);
    letter_duty_end(duties, duties->node->home);
}

void letter_duties_forget_node(const struct node *node, const struct vhost *vhost, uint32_t home)
{
    struct letter_duties duties = {
        .node = node, .vhost = vhost, .view = catalog_working_view(vhost)};
    const struct setting *duty;
    struct hamt_iter iter;

    settings_iter_init(&iter, duties.view->settings, SETTING_LAST_LETTERS);
    while ((duty = setting_next(&iter))) {
        duties.incarnation = letter_duty_queue(duty, home);
        if (duties.incarnation != 0)
            letter_duty_end(&duties, home);
    }
}
