/* The flags with which a command reaches an object store, and chooses a backup there. Keys come from the
 * broker's settings file or the environment, because other users can read a command line. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_STORE_FLAGS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_STORE_FLAGS_H

#include "client/cli/core/cli.h"
#include "common/store/store.h"
#include "common/uuid.h"

#define STORE_KEYS_HELP                                                                                      \
    "For S3, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, unless the container has a role.\n"
#define STORE_FILE_HELP                                                                                      \
    "With -c FILE, leave out the URL.  The broker's settings file then gives the bucket, its endpoint,\n"    \
    "region, certificates and keys.  Flags and variables supply what the file lacks.\n" STORE_KEYS_HELP
#define BACKUP_LAST_TIMELINE (-1)
#define BACKUP_LAST_ROUND    INT64_MAX

struct broker_options;

struct store_flags {
    struct store_settings settings;
    const char *file;               /* -c; may be NULL */
    struct broker_options *options; /* of that file; `settings` borrows their strings */
    int64_t request_count;          /* at a time; 0 leaves the choice to the command */
    const char *cluster_id;         /* NULL: the bucket must have only one cluster */
    const char *heads;              /* separated by commas; may be NULL */
    const char *at;                 /* may be NULL */
    int64_t at_ms;                  /* store_flags_open sets it */
    bool at_lacks_fraction;         /* and this, for a time of day in whole seconds */
    int64_t timeline;
    /* The command itself sets the rest. */
    bool takes_any_head;       /* the latest of several histories applies */
    const char *deleted_topic; /* if not NULL, the last round with a topic of this name applies, */
    struct uuid existing_id;   /* unless the topic has this id */
    struct uuid wanted_id;     /* if not zero, only the deleted topic with this id applies */
    bool ends_before_deletion; /* the rounds after the deletion do not apply */
    bool names_others;         /* the search prints the ids of the other deleted topics of that name */
};

/* clang-format off */
#define STORE_FLAGS_INIT \
    {.settings = {.is_read_only = true, .patience_ms = 300000}, .timeline = BACKUP_LAST_TIMELINE}

/* Rows of a table of flags. `field` is a struct store_flags in `owner`. */
#define STORE_FLAGS(owner, field, at_verbs, head_verbs) \
    {'c', "config", "FILE", CLI_TEXT(owner, field.file), NULL, \
     "take the URL and the other settings of the store from a broker's settings file"}, \
    {0, "at", "TIME", CLI_TEXT(owner, field.at), at_verbs, \
     "use the last round up to this time, such as 2024-05-01T13:00 (UTC) or -2h"}, \
    {0, "head", "ID[,ID]", CLI_TEXT(owner, field.heads), head_verbs, \
     "choose one of several histories, by an id that penstock bucket describe prints"}, \
    {0, "cluster", "ID", CLI_TEXT(owner, field.cluster_id), NULL, "choose one of several clusters in the bucket"}, \
    STORE_ACCESS_FLAGS(owner, field)
#define STORE_ACCESS_FLAGS(owner, field) \
    {0, "endpoint", "URL", CLI_TEXT(owner, field.settings.endpoint), NULL, \
     "the S3 server (default: AWS_ENDPOINT_URL, or Amazon's)"}, \
    {0, "region", "NAME", CLI_TEXT(owner, field.settings.region), NULL, \
     "the bucket's region (default: AWS_REGION, or us-east-1)"}, \
    {0, "ca-file", "FILE", CLI_TEXT(owner, field.settings.ca_file), NULL, \
     "the certificates that verify the server"}, \
    {0, "instance-metadata", NULL, CLI_SWITCH(owner, field.settings.asks_instance_metadata), NULL, \
     "take the keys of this EC2 instance's role"}, \
    {0, "parallel", "N", CLI_NUMBER(owner, field.request_count, 1, 256), NULL, \
     "send up to N requests to the store at a time (default: 16; a large erase sends up to 128)"}, \
    {0, "retry-for", "DURATION", CLI_DURATION(owner, field.settings.patience_ms, 0, INT32_MAX), NULL, \
     "repeat a request for this long while the store is busy or away (default: 5m)"}
/* clang-format on */

/* With -c, reads the file into flags->settings, and makes its URL the argument number `url_index`, unless the
 * user has given that too. Returns CLI_OK, or another exit status after printing an error. */
int store_flags_read_file(struct cli *cli, struct store_flags *flags, int url_index);
/* Call it for the flags that have read the file, and not for their copies. */
void store_flags_free(struct store_flags *flags);

/* Returns CLI_OK, or another exit status after printing an error. The caller closes *ret. */
int store_flags_open(const struct cli *cli, struct store_flags *flags, const char *url, struct store **ret);

#endif
