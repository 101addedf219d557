#include "client/cli/mirror/fresh_look.h"

#include "client/cli/mirror/promote_waits.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/api.h"

#define FRESH_ARENA_BYTES (256u << 20)
#define FRESH_PAUSE_US    100000
#define FRESH_WAIT_US     30000000
#define OBSTACLE_TURNS    20 /* an obstacle that lasts this long is the status's result */

/* What one turn has found on all brokers. */
struct freshness {
    bool has_no_source; /* that a broker could look at */
    bool has_obstacle;
    bool has_old_ends;
    bool has_old_groups;
    bool has_new_topics;
};

/* A group that still runs at the source is not about to move, and its offsets are never final. */
static void judge_freshness(const struct cli *cli, const struct describe_log_dirs_response *response,
                            int64_t asked_us, int64_t since_us, struct freshness *found)
{
    found->has_no_source |= response->mirror_source.length == 0 || response->mirror_source_problem.length > 0;
    found->has_obstacle |= response->mirror_groups_problem.length > 0;
    found->has_new_topics |= is_fact_as_new(asked_us, response->mirror_topics_age_ms, since_us);
    found->has_old_groups |= !is_fact_as_new(asked_us, response->mirror_groups_age_ms, since_us);
    for (int32_t i = 0; i < response->mirror_partitions_count; i++) {
        const struct describe_log_dirs_response_mirror_partition *row = &response->mirror_partitions[i];

        if (!mirror_names_topic(cli, row->topic))
            continue;
        found->has_obstacle |= row->state != MIRROR_PARTITION_COPYING;
        found->has_old_ends |= !is_fact_as_new(asked_us, row->source_age_ms, since_us);
    }
    for (int32_t i = 0; i < response->mirror_groups_count; i++) {
        const struct describe_log_dirs_response_mirror_group *group = &response->mirror_groups[i];

        if (group->is_behind && !group->has_source_members && mirror_names_topic(cli, group->topic))
            found->has_old_groups = found->has_obstacle = true;
    }
}

static struct freshness ask_for_freshness(const struct cli *cli, const struct pst_cluster *cluster,
                                          struct arena *arena, int64_t since_us, bool refreshes)
{
    struct describe_log_dirs_request request = {.wants_mirror = true, .refreshes_mirror = refreshes};
    struct freshness found = {0};

    for (size_t i = 0; i < cluster->broker_count && !found.has_no_source; i++) {
        struct describe_log_dirs_response response = {0};
        int64_t asked_us = cli_now_us();

        if (mirror_view_send(cli, &(struct outgoing_request){.broker = cluster->brokers[i].id,
                                                             .api_key = API_DESCRIBE_LOG_DIRS,
                                                             .version = MIRROR_DESCRIBE_VERSION,
                                                             .request = &request,
                                                             .response = &response,
                                                             .arena = arena}) != NULL)
            found.has_no_source = true;
        else
            judge_freshness(cli, &response, asked_us, since_us, &found);
        arena_clear(arena);
    }
    return found;
}

/* A round of the groups takes the copies that exist, and limits the offsets by their ends. So it
 * comes last. */
static const char *await_fresh_facts(const struct cli *cli, const struct pst_cluster *cluster,
                                     struct arena *arena)
{
    int64_t began_us = cli_now_us(), since_us = began_us;
    bool has_ends = false, has_topics = false;

    for (unsigned obstacles = 0; obstacles < OBSTACLE_TURNS && cli_now_us() - began_us < FRESH_WAIT_US;) {
        struct freshness found = ask_for_freshness(cli, cluster, arena, since_us, has_ends || !has_topics);

        if (found.has_no_source)
            break;
        if (has_ends && !found.has_old_groups)
            return NULL;
        if (!has_ends && has_topics && !found.has_old_ends) {
            has_ends = true;
            since_us = cli_now_us();
        }
        has_topics |= found.has_new_topics;
        obstacles += found.has_obstacle;
        cli_sender_wait(NULL, FRESH_PAUSE_US);
    }
    return has_ends ? "the latest offsets of the groups are not copied yet"
                    : "the source has not confirmed its topics and their ends yet";
}

const char *fresh_look_await(const struct cli *cli)
{
    struct arena *arena = arena_new(FRESH_ARENA_BYTES);
    const char *missing = "the brokers could not be asked for a new look at the source";
    const struct pst_cluster *cluster;

    if (arena != NULL && pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, NULL) == 0) {
        missing = await_fresh_facts(cli, cluster, arena);
        pst_result_free(cluster);
    }
    arena_free(arena);
    return missing;
}
