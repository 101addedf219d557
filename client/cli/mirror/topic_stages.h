/* Finds out which topics are copies. Brokers list penstock.mirror only if the request names that setting.
 * Main thread; cli must be connected. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_TOPIC_STAGES_H
#define PENSTOCK_CLIENT_CLI_MIRROR_TOPIC_STAGES_H

#include "client/cli/core/cli.h"
#include "protocol/mirror_setting.h"

struct topic_stage {
    const struct pst_topic_info *info;
    pst_err_t code; /* why the topic or its settings cannot be read; the next two are zero then */
    enum mirror_stage stage;
    bool is_compacted;
};

struct topic_stages {
    struct topic_stage *at; /* sorted by name */
    size_t count;
    const struct pst_topics *topics; /* private */
};

/* Reads the topics that follow the verb on the command line, or all. Returns false after printing an error.
 * The caller frees the result in both cases. */
MUST_CHECK bool topic_stages_read(const struct cli *cli, struct topic_stages *ret);
void topic_stages_free(struct topic_stages *stages);

#endif
