/* SPDX-License-Identifier: Apache-2.0 */
/* What the files behind cluster_life.h share. */
#ifndef TOKKI_MAIN_CLUSTER_LIFE_INTERNAL_H
#define TOKKI_MAIN_CLUSTER_LIFE_INTERNAL_H

#include "cluster/agreement_etcd.h"
#include "main/cluster_life.h"

/* RabbitMQ waits for its tables in rounds of this length. */
#define ROUND_MS 30000U
/* Timeout of a simple question to another node. */
#define ASK_MS 5000U

/* ---- cluster_life.c ---- */

const char *life_name(const struct cluster_life *life);
const char *life_directory(const struct cluster_life *life);
const char *life_host(const struct cluster_life *life);
/* URLs of the others' doors, in `texts`. */
const char *const *life_doors(const struct cluster_life *life, const struct roll *roll,
                              struct arena *texts);
void roll_from_catalog(struct node *node, struct roll *out);
/* A random number that is not 0 and fits a signed JSON integer. */
uint64_t cluster_new_number(void);
int life_renumber(struct cluster_life *life);

/* ---- cluster_etcd.c ---- */

struct agreement_etcd_settings life_agreement_settings(const struct cluster_life *life,
                                                       uint64_t author);
int life_open_agreed(struct cluster_life *life, struct agreed **agreed,
                     char error[MEMBER_ERROR_MAX]);
int life_open_membership(struct cluster_life *life, const struct roll *roll, bool is_last,
                         char error[MEMBER_ERROR_MAX]);

#endif
