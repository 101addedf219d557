/* The flags of the commands that use an object store. Keys come from the environment, because other users
 * can read a command's arguments. */
#ifndef PENSTOCK_CLIENT_CLI_OFFLINE_STORE_FLAGS_H
#define PENSTOCK_CLIENT_CLI_OFFLINE_STORE_FLAGS_H

#include "broker/tier/store/store.h"
#include "client/cli/core/flags.h"

/* Rows for a table of flags. `field` is a struct store_settings in `owner`. */
/* clang-format off */
#define STORE_FLAGS(owner, field) \
    {0, "endpoint", "URL", CLI_TEXT(owner, field.endpoint), NULL, \
     "an S3 server other than Amazon's (default: AWS_ENDPOINT_URL)"}, \
    {0, "region", "NAME", CLI_TEXT(owner, field.region), NULL, \
     "the bucket's region (default: AWS_REGION, or else us-east-1)"}, \
    {0, "ca-file", "FILE", CLI_TEXT(owner, field.ca_file), NULL, \
     "the CA certificates of the S3 server (default: the system's)"}, \
    {0, "instance-metadata", NULL, CLI_SWITCH(owner, field.asks_instance_metadata), NULL, \
     "ask the cloud's instance metadata service for credentials if the environment has none, such as " \
     "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"}
/* clang-format on */

#endif
