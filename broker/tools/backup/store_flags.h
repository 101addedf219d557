/* The flags with which a command reaches an object store. Keys come from the environment, because other users
 * can read a command line. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_STORE_FLAGS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_STORE_FLAGS_H

#include "client/cli/core/cli.h"
#include "common/store/store.h"

#define STORE_KEYS_HELP                                                                                      \
    "For S3, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, unless the container has a role.\n"

/* Rows of a table of flags. `field` is a struct store_settings in `owner`. */
/* clang-format off */
#define STORE_FLAGS(owner, field) \
    {0, "endpoint", "URL", CLI_TEXT(owner, field.endpoint), NULL, \
     "the S3 server (default: AWS_ENDPOINT_URL, or Amazon's)"}, \
    {0, "region", "NAME", CLI_TEXT(owner, field.region), NULL, \
     "the bucket's region (default: AWS_REGION, or us-east-1)"}, \
    {0, "ca-file", "FILE", CLI_TEXT(owner, field.ca_file), NULL, "the certificates that verify the server"}, \
    {0, "instance-metadata", NULL, CLI_SWITCH(owner, field.asks_instance_metadata), NULL, \
     "take the keys of this EC2 instance's role"}
/* clang-format on */

/* Returns CLI_OK, or another exit status after printing an error. The caller closes *ret. */
int store_flags_open(const struct cli *cli, struct store_settings *settings, const char *url,
                     struct store **ret);

#endif
