#include "client/cli/cluster/space_advice.h"

#include "client/admin/admin_configs.h"
#include "client/cli/core/print.h"
#include "client/cli/core/topic_settings.h"
#include "client/cli/ops/cli_plans.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/access/topic_name.h"
#include "protocol/mirror_setting.h"
#include "protocol/ops/queue/queue.h"
#include "protocol/ops/queue/status.h"

#include <string.h>

#define ADVICE_WAIT_MS     5000 /* for each request */
#define ADVICE_ARENA_BYTES (16u << 20)
#define ALL_RECORDS        " -p all -o all"
#define NO_FINISHED_JOBS   " --finished-retention 0"
#define BRIEF_LOCAL_MS     "1000"
#define POLICY_SETTING     "cleanup.policy"
#define TIERED_SETTING     "remote.storage.enable"
#define NO_UPLOADS_SETTING "remote.log.copy.disable"

struct large_topic {
    const struct cli *cli;
    const struct describe_log_dirs_response *health;
    const char *name;
    const struct pst_resource_configs *settings;
};

/* ---- facts ---- */

/* Returns "" if the topic lacks the setting. */
static const char *large_topic_setting(const struct large_topic *topic, const char *key)
{
    const struct pst_config_value *found = topic_settings_find(topic->settings, key);

    return found == NULL || found->value == NULL ? "" : found->value;
}

static bool broker_fails(const struct large_topic *topic, enum health_check check)
{
    return !str_is_null(broker_health_detail(topic->health, check));
}

static bool has_offline_log(const struct large_topic *topic)
{
    for (int32_t i = 0; i < topic->health->replica_problems_count; i++) {
        const struct describe_log_dirs_response_problem *problem = &topic->health->replica_problems[i];

        if (health_check_named(problem->check) == CHECK_NO_LEADER &&
            str_equal_text(problem->topic, topic->name))
            return true;
    }
    return false;
}

/* Kafka refuses DeleteRecords for such a topic, and so do we. */
static bool is_only_compacted(const struct large_topic *topic)
{
    const char *policy = large_topic_setting(topic, POLICY_SETTING);

    return strstr(policy, "compact") != NULL && strstr(policy, "delete") == NULL;
}

static bool is_tiered_topic(const struct large_topic *topic)
{
    return strcmp(large_topic_setting(topic, TIERED_SETTING), "true") == 0;
}

static bool can_move_to_bucket(const struct large_topic *topic)
{
    return is_tiered_topic(topic) && !topic->health->is_cleanup_paused &&
           strcmp(large_topic_setting(topic, NO_UPLOADS_SETTING), "true") != 0 &&
           !broker_fails(topic, CHECK_STORE_FAILING) && !broker_fails(topic, CHECK_UPLOAD_BEHIND);
}

/* Returns whether the queue must give up unfinished jobs to free space: most of its jobs are unfinished, or
 * it already deletes the finished ones. Returns false if that is not known. */
static bool queue_needs_purge(const struct cli *cli, const char *queue)
{
    struct cli_sender sender = cli_sender_of(cli, ADVICE_WAIT_MS);
    struct queue_client client = {&sender.base, arena_new(ADVICE_ARENA_BYTES), ADVICE_WAIT_MS};
    const struct str name = str_of(queue);
    int64_t stored = cli_count_records(cli, queue, -1);
    struct queue_description found;
    struct queue_status status;
    bool deletes_finished = client.arena != NULL && queue_describe(&client, name, &found) &&
                            queue_rule_number(&found.rules, QUEUE_FINISHED_RETENTION_MS) == 0;

    arena_free(client.arena);
    queue_status_read(&sender.base, &name, 1, &status);
    return deletes_finished ? status.ready > 0 || status.oldest_age_ms > 0
                            : stored > 0 && status.ready + status.held > stored / 2;
}

/* ---- printing ---- */

/* With NULL for `cli`, the command names no cluster. A name that begins like a flag goes last, after "--". */
static void print_advised_command(const struct cli *cli, const char *action, const char *name,
                                  const char *flags)
{
    bool is_last = name[0] == '-' && strstr(action, " -t") == NULL;

    printf("penstock %s", action);
    if (!is_last) {
        putchar(' ');
        cli_print_shell_word(name, stdout);
    }
    fputs(flags, stdout);
    if (cli != NULL)
        cli_print_cluster_flags(cli, stdout);
    if (is_last) {
        fputs(" -- ", stdout);
        cli_print_shell_word(name, stdout);
    }
}

/* The name completes `purpose`. */
static void print_way_out(const struct cli *cli, const char *purpose, const char *action, const char *name,
                          const char *flags)
{
    cli_printf(stdout, "  to %s %s, run `", purpose, name);
    print_advised_command(cli, action, name, flags);
    puts(cli == NULL ? "` at the source" : "`");
}

static void advise_record_deletion(const struct cli *cli, const char *purpose, const char *topic)
{
    print_way_out(cli, purpose, "records delete", topic, ALL_RECORDS);
    puts("  with a time, such as -o s@-1h, the newer records stay, but only whole segments free space");
}

static void advise_on_queue(const struct large_topic *topic, struct str name)
{
    const struct cli *cli = topic->cli;
    char queue[QUEUE_TOPIC_BYTES];

    queue_topic_name(name, QUEUE_JOBS, queue);
    if (has_offline_log(topic)) {
        print_way_out(cli, "give up the whole queue", "queues delete", queue, "");
    } else if (queue_topic_is_named(name, QUEUE_DEAD, str_of(topic->name))) {
        advise_record_deletion(cli, "give up all dead letters in", topic->name);
    } else if (queue_topic_is_named(name, QUEUE_DELAYED, str_of(topic->name))) {
        print_way_out(cli, "give up all delayed jobs in", "records delete", topic->name, ALL_RECORDS);
    } else if (!queue_needs_purge(cli, queue)) {
        print_way_out(cli, "give up the finished jobs of", "queues set", queue, NO_FINISHED_JOBS);
    } else {
        cli_printf(stdout, "  to give up all waiting, delayed and finished jobs of %s, run `", queue);
        print_advised_command(cli, "queues set", queue, NO_FINISHED_JOBS);
        fputs(" && ", stdout);
        print_advised_command(cli, "queues purge", queue, "");
        puts("`\n  without the purge, no job is lost, and the space returns as your workers finish the jobs");
    }
    if (strcmp(topic->name, queue) == 0 && !has_offline_log(topic) &&
        broker_fails(topic, CHECK_PROGRESS_STOPPED)) {
        fputs("  if that frees nothing, because the queue cannot store its progress, `", stdout);
        print_advised_command(cli, "records delete", queue, ALL_RECORDS);
        puts("` gives up all its unfinished jobs, including running and failed ones");
    }
}

/* A copy starts where its source does, unless it has stopped. */
static void advise_on_copy(const struct large_topic *topic)
{
    cli_printf(stdout,
               "  %s is a mirror's copy, which needs as much space as its source, so add space if you can\n",
               topic->name);
    if (has_offline_log(topic) || is_only_compacted(topic) || broker_fails(topic, CHECK_MIRROR_STOPPED)) {
        print_way_out(topic->cli, "give up the copy of", "topics delete", topic->name, "");
        puts("  the mirror then copies the topic again, unless penstock.mirror.topics leaves it out");
    } else {
        advise_record_deletion(NULL, "give up, in both clusters, all records of", topic->name);
    }
}

static void advise_by_kind(const struct large_topic *topic)
{
    const struct cli *cli = topic->cli;
    struct part_owner owner = part_owner_of_topic(
        str_of(topic->name), str_of(large_topic_setting(topic, QUEUE_TOPIC_SETTING)), str_null());
    struct mirror_setting mirror;

    mirror_setting_parse(str_of(large_topic_setting(topic, MIRROR_SETTING)), &mirror);
    if (has_offline_log(topic))
        cli_printf(stdout, "  a log of %s is offline, so the broker cannot delete a part of its records\n",
                   topic->name);
    if (can_move_to_bucket(topic) && !has_offline_log(topic) && owner.kind != OWNER_QUEUE)
        print_way_out(cli, "let the bucket alone hold the records of", "configs set -t", topic->name,
                      " local.retention.ms=" BRIEF_LOCAL_MS);
    else if (mirror_stage_is_copy(mirror.stage))
        advise_on_copy(topic);
    else if (owner.kind == OWNER_QUEUE)
        advise_on_queue(topic, owner.name);
    else if (has_offline_log(topic))
        print_way_out(cli, "give up the whole topic", "topics delete", topic->name, "");
    else if (is_only_compacted(topic))
        print_way_out(cli, "give up every key and the settings of the compacted topic", "topics delete",
                      topic->name, "");
    else if (is_tiered_topic(topic))
        advise_record_deletion(cli, "give up, in the bucket too, all records of", topic->name);
    else
        advise_record_deletion(cli, "give up all records of", topic->name);
}

bool print_space_advice(const struct cli *cli, const struct describe_log_dirs_response *health,
                        const char *topic)
{
    const struct pst_resource resource = {PST_RESOURCE_TOPIC, topic};
    /* A broker shows the mirror's setting only to a request that names it. */
    struct str keys[] = {STR_LITERAL(POLICY_SETTING), STR_LITERAL(TIERED_SETTING),
                         STR_LITERAL(NO_UPLOADS_SETTING), STR_LITERAL(QUEUE_TOPIC_SETTING),
                         STR_LITERAL(MIRROR_SETTING)};
    const struct config_query query = {.resources = &resource,
                                       .count = 1,
                                       .broker = -1,
                                       .keys = keys,
                                       .key_count = sizeof keys / sizeof *keys};
    const struct pst_configs *configs = NULL;

    if (text_starts_with(topic, "__") || strcmp(topic, SCHEMAS_TOPIC) == 0)
        return false;
    if (admin_query_configs(cli->client, &query, ADVICE_WAIT_MS, &configs, NULL) == 0 &&
        configs->count == 1 && configs->resources[0].code == 0)
        advise_by_kind(&(struct large_topic){cli, health, topic, &configs->resources[0]});
    else
        cli_printf(
            stdout,
            "  the right command depends on the settings of %s, which could not be read (DESCRIBE_CONFIGS)\n",
            topic);
    pst_result_free(configs);
    return true;
}
