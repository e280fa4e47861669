/* SPDX-License-Identifier: Apache-2.0 */
/* The region and the credentials for AWS: from the configuration, the environment, AWS's files or the instance's metadata. */
#ifndef TOKKI_CLUSTER_DISCOVERY_AWS_ACCOUNT_H
#define TOKKI_CLUSTER_DISCOVERY_AWS_ACCOUNT_H

#include "cluster/discovery/backend.h"

/* The texts live as long as the call. */
struct aws_account {
    const char *region;
    const char *key_id;
    const char *secret;
    const char *token; /* of temporary credentials, or NULL */
};

/* Credentials are looked up for each call, because those of an instance's role expire. */
MUST_CHECK int aws_account_find(struct discovery_call *call, struct aws_account *out);
/* Reads an item of the instance's metadata, such as "instance-id". */
MUST_CHECK int aws_read_metadata(struct discovery_call *call, const char *path, const char **out);

#endif
