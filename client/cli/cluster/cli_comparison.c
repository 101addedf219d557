#include "client/cli/cluster/cli_comparison.h"

#include "common/list.h"
#include "protocol/ops/mirror/status.h"

#include <stdlib.h>

static bool has_matching_acls(struct compared_cluster *base, const char *topic)
{
    const struct cli_comparison *asking = CONTAINER_OF(base, struct cli_comparison, base);
    struct pst_acl filter = PST_ACL_FILTER_INIT;
    const struct pst_acls *acls = NULL;
    bool has_any;

    filter.resource = PST_ACL_TOPIC;
    filter.pattern = PST_ACL_MATCH;
    filter.name = topic;
    has_any = pst_describe_acls(asking->cli->client, &filter, asking->timeout_ms, &acls, NULL) == 0 &&
              acls->count > 0;
    pst_result_free(acls);
    return has_any;
}

static enum kafka_error ask_broker_about_copies(struct compared_cluster *base, int32_t broker)
{
    struct mirror_status status = {.sender = base->sender, .arena = base->arena};
    struct describe_log_dirs_response response;

    return mirror_status_request(&status, broker, false, &response);
}

static void *require_memory(const struct cli *cli, void *memory)
{
    if (memory == NULL) {
        cli_error(cli, "out of memory");
        exit(CLI_FAILED);
    }
    return memory;
}

struct broker_comparison *cli_comparison_begin(struct cli_comparison *asking,
                                               const struct pst_cluster *cluster,
                                               const struct pst_topics *topics)
{
    struct arena *arena = require_memory(asking->cli, arena_new(SIZE_MAX / 2));
    int32_t *ids = require_memory(asking->cli, arena_array(arena, cluster->broker_count, sizeof *ids));
    const char **names = require_memory(asking->cli, arena_array(arena, topics->count, sizeof *names));

    for (size_t i = 0; i < cluster->broker_count; i++)
        ids[i] = cluster->brokers[i].id;
    for (size_t i = 0; i < topics->count; i++)
        names[i] = topics->topics[i].name;
    asking->sender = cli_sender_of(asking->cli, asking->timeout_ms);
    asking->base = (struct compared_cluster){.arena = arena,
                                             .brokers = ids,
                                             .broker_count = cluster->broker_count,
                                             .topics = names,
                                             .topic_count = topics->count,
                                             .sender = &asking->sender.base,
                                             .has_acls = has_matching_acls,
                                             .ask_about_copies = ask_broker_about_copies};
    return require_memory(asking->cli, broker_comparison_new(&asking->base));
}

void cli_comparison_end(struct cli_comparison *asking)
{
    arena_free(asking->base.arena);
}
