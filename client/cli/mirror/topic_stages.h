/* Finds out which topics are copies. Brokers list penstock.mirror only if the request names that setting.
 * Main thread; cli must be connected. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_TOPIC_STAGES_H
#define PENSTOCK_CLIENT_CLI_MIRROR_TOPIC_STAGES_H

#include "client/cli/core/cli.h"
#include "common/arena.h"
#include "protocol/mirror_setting.h"

/* The exit status of `status` and `verify` if the only fault is that a copy lacks records. */
#define EXIT_COPY_BEHIND   3

#define SIZE_LIMIT_SETTING "max.message.bytes"

struct topic_stage {
    const char *name;
    const struct pst_topic_info *info; /* only from topic_stages_read */
    pst_err_t code; /* why the topic or its settings cannot be read; the rest is zero then */
    struct mirror_setting setting;
    bool is_compacted;
    bool has_zero_size_limit; /* max.message.bytes is 0 */
};

struct topic_stages {
    struct topic_stage *at; /* sorted by name */
    size_t count;
    const struct pst_topics *topics; /* private */
    struct arena *arena;             /* private */
};

/* Takes topics that have a name, and asks `broker` (-1: any) for their settings, which then point into the
 * arena. It keeps a code that is already set. `timeout_ms` is for each request. */
MUST_CHECK pst_err_t topic_stages_ask(const struct cli *cli, int32_t broker, int64_t timeout_ms,
                                      struct arena *arena, struct topic_stage *topics, size_t count,
                                      struct pst_error *error);

/* Reads the topics that follow the verb on the command line, or all. Returns false after printing an error.
 * The caller frees the result in both cases. */
MUST_CHECK bool topic_stages_read(const struct cli *cli, int32_t broker, struct topic_stages *ret);
void topic_stages_free(struct topic_stages *stages);

#endif
