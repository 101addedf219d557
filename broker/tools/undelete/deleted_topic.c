#include "broker/tools/undelete/deleted_topic.h"

#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/coordinator_state.h"
#include "client/cli/ops/cli_sender.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "protocol/decode/internal_records.h"

#define ROUND_GAP_MS   5000 /* the least time between two rounds of a broker */
#define USUAL_ROUND_MS 3000
#define SLOW_ROUND_MS  15000

/* A broker that does not say counts as behind. */
static bool is_backup_complete(const struct cli *cli, int32_t node_id)
{
    const struct pst_broker_health *health;
    struct pst_error error;
    bool is_complete;

    if (pst_describe_broker_health(cli->client, node_id, CLI_TIMEOUT_MS, &health, &error) != 0)
        return false;
    is_complete = !health->has_backup || health->backup_age_ms == 0;
    pst_result_free(health);
    return is_complete;
}

/* A topic may have been created and deleted since the broker's last round. The next one then follows soon. */
static bool may_round_follow(const struct deleted_topic *deleted, int32_t node_id, int64_t last_round_ms)
{
    int64_t late_ms = clock_wall_ms(&real_clock) - max_i64(deleted->started_ms, last_round_ms + ROUND_GAP_MS);

    if (last_round_ms >= deleted->started_ms)
        return false;
    return deleted->was_missing
               ? late_ms < SLOW_ROUND_MS
               : late_ms < USUAL_ROUND_MS && !is_backup_complete(deleted->bucket.cli, node_id);
}

/* Sets *ret if the newest head of this broker may be from before the deletion. */
static enum pst_status check_head_of_broker(const struct deleted_topic *deleted, int32_t node_id, bool *ret,
                                            struct store_error *error)
{
    const struct bucket_contents *bucket = &deleted->bucket;
    const struct manifest_series *head = NULL;
    const struct metadata_image *image = NULL;
    struct bucket_manifest round;
    enum pst_status status;

    for (size_t i = 0; i < bucket->index.series_count; i++) {
        const struct manifest_series *series = &bucket->index.series[i];

        if (manifest_series_is_head(series) && series->header.node_id == node_id &&
            (head == NULL || series->last->name.time_ms > head->last->name.time_ms))
            head = series;
    }
    *ret |= may_round_follow(deleted, node_id, head != NULL ? head->last->name.time_ms : 0);
    if (*ret || head == NULL || !head->header.has_backup)
        return PST_OK;
    status = manifest_index_get(&bucket->index, head->last->name.id, &round, error);
    if (status == PST_OK)
        status = bucket_load_image(buf_view(&round.metadata), &image, error);
    *ret |= status == PST_OK && bucket_wants_image(bucket, image);
    metadata_release(image);
    bucket_manifest_free(&round);
    return bucket_is_damage(status) ? PST_OK : status; /* the search reports it */
}

/* A broker saves a deleted topic's last records before its first round without that topic. */
static bool await_saved_deletion(struct deleted_topic *deleted)
{
    struct bucket_contents *bucket = &deleted->bucket;
    struct store_error error;

    if (deleted->flags.deleted_topic == NULL || deleted->flags.heads != NULL ||
        deleted->flags.ends_before_deletion ||
        !str_equal_text(str_of(deleted->running->cluster_id), bucket->cluster_id))
        return true;
    for (int pauses = 0; pauses < ROUND_PAUSES_MAX; pauses++) {
        bool is_unsaved = false;

        for (size_t i = 0; i < deleted->running->broker_count; i++)
            if (check_head_of_broker(deleted, deleted->running->brokers[i].id, &is_unsaved, &error) != PST_OK)
                return bucket_fail(bucket, &error);
        if (!is_unsaved)
            return true;
        cli_sender_wait(NULL, ROUND_PAUSE_US);
        if (manifest_index_read(&bucket->index, &error) != PST_OK)
            return bucket_fail(bucket, &error);
    }
    cli_error(bucket->cli,
              "no round has followed the deletion, so the bucket may lack the last records of %s%s",
              deleted->flags.deleted_topic,
              deleted->accepts_loss ? "" : "; check penstock cluster status, or choose a round with --at");
    return deleted->accepts_loss;
}

bool deleted_topic_find(struct deleted_topic *deleted, const struct cli *cli, const char *url,
                        const char *name)
{
    struct bucket_contents *bucket = &deleted->bucket;

    if (bucket_open(cli, &deleted->flags, url, bucket) != CLI_OK || !await_saved_deletion(deleted) ||
        !bucket_contents_read(bucket))
        return false;
    for (size_t i = 0; i < bucket->topic_count; i++)
        if (bucket->topics[i]->is_in_metadata && strcmp(bucket->topics[i]->name, name) == 0 &&
            bucket_wants_image(bucket, bucket->metadata.image))
            deleted->topic = bucket->topics[i];
    if (deleted->topic == NULL || !deleted->topic->is_erased)
        return true;
    cli_error(cli, "the topic %s was erased from the bucket", name);
    return false;
}

static bool is_read_for_undelete(const void *arg, const struct bucket_topic *topic)
{
    const struct deleted_topic *deleted = arg;
    enum internal_topic kind = internal_topic_named(str_of(topic->name));

    if (topic == deleted->topic)
        return !deleted->flags.ends_before_deletion;
    return (deleted->origin == ORIGIN_ROUND || deleted->origin == ORIGIN_INFERRED) && topic->is_in_metadata &&
           (kind == INTERNAL_GROUPS || kind == INTERNAL_SHARE_STATE);
}

static void find_highest_topic_epoch(struct deleted_topic *deleted)
{
    const struct metadata_topic *topic =
        metadata_topic_find_by_id(deleted->bucket.metadata.image, &deleted->topic->id);

    for (int32_t i = 0; i < topic->partition_count; i++)
        deleted->highest_epoch = (int32_t)max_i64(deleted->highest_epoch, topic->partitions[i]->leader_epoch);
}

bool deleted_topic_read(struct deleted_topic *deleted)
{
    const struct bucket_contents *bucket = &deleted->bucket;
    struct bucket_histories *histories = &deleted->histories;
    bool is_whole;

    if (!bucket_histories_read(bucket, deleted->accepts_loss ? HISTORY_ALL : HISTORY_NAMES,
                               is_read_for_undelete, deleted, histories) ||
        !decided_txns_read(bucket, &deleted->decided))
        return false;
    bucket_report_problems(histories);
    bucket_report_problems(&deleted->decided.states);
    is_whole =
        histories->damaged_count + histories->unfinished_count + deleted->decided.states.damaged_count == 0;
    if (!deleted->accepts_loss && !(is_whole && bucket->metadata.has_backup)) {
        cli_error(bucket->cli, "%s; add --accept-loss to bring back the rest",
                  is_whole ? "the backup was off, so the bucket has only the tiered records"
                           : "records are missing or damaged");
        return false;
    }
    for (const struct partition_history *history = histories->at; history < histories->at + histories->count;
         history++)
        if (history->topic == deleted->topic)
            deleted->partitions = history - history->index;
    if (deleted->topic != NULL)
        find_highest_topic_epoch(deleted);
    return true;
}

void deleted_topic_close(struct deleted_topic *deleted)
{
    arena_free(deleted->scratch);
    buf_free(&deleted->record);
    decided_txns_free(&deleted->decided);
    bucket_histories_free(&deleted->histories);
    bucket_close(&deleted->bucket);
    *deleted = (struct deleted_topic){deleted->flags, deleted->running, deleted->accepts_loss,
                                      deleted->started_ms, deleted->was_missing};
}

struct str deleted_topic_setting(const struct deleted_topic *deleted, enum config_id id)
{
    return config_stored(deleted->bucket.metadata.image, &config_rows[id], str_of(deleted->topic->name));
}
