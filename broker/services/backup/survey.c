/* Reads the manifests that concern this broker: the one that it has inherited, its peers', and those of
 * rivals. */
#include "broker/services/backup/backup_writer.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/partition/partition_tier.h"
#include "broker/services/tier/tier_catalogs.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/siphash.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define SMALL_INDEX_COUNT 200      /* a larger index is usually only extended */
#define WHOLE_INDEX_MS    3600000  /* a manifest that a partial listing misses is found within this time */
#define BACKUP_GAP_MS     21600000 /* a short period brings rounds no closer than this */
#define TIER_GAP_MS       1000     /* likewise, without a backup */
#define FIRST_STEP_BYTES  (16 << 20)
#define TAKEOVER_MS       60000 /* a cluster gets at least this long to take a head over */
#define SILENT_GAPS       3

void backup_writer_init(struct backup_writer *writer, const struct backup_settings *settings,
                        struct backup_logs *logs)
{
    const struct metadata_image *image = metadata_acquire(settings->metadata);
    const struct metadata_broker *self = metadata_broker_find(image, settings->node_id);
    int64_t registered_offset = self != NULL ? self->epoch : INT64_MAX;
    struct uuid incarnation = uuid_random();

    if (!metadata_is_standalone(settings->metadata) && self != NULL && !uuid_is_zero(&self->incarnation))
        incarnation = self->incarnation; /* the peers find the run by it */
    metadata_release(image);
    *writer = (struct backup_writer){
        .settings = settings,
        .logs = logs,
        .step_bytes = FIRST_STEP_BYTES,
        .registered_offset = registered_offset,
        .publisher = {.index = {tier_store(settings->tier), tier_cluster_id(settings->tier)},
                      .files = settings->files,
                      .dir = settings->dir,
                      .run = run_of_incarnation(&incarnation)}};
}

void backup_writer_free(struct backup_writer *writer)
{
    publisher_free(&writer->publisher);
    peer_manifests_free(&writer->peers);
    bucket_manifest_free(&writer->attempt);
    free(writer->lost_packs.at);
}

/* Even an idle broker publishes, because a silent one cannot be told from a lost one. */
int64_t backup_regular_gap_ms(const struct broker_options *options)
{
    int64_t least_ms = options->tier_backup
                           ? BACKUP_GAP_MS
                           : max_i64(TIER_GAP_MS, options->remote_log_manager_task_interval_ms);

    return min_i64(options->tier_backup_interval_ms,
                   max_i64(OPTION_NOW(options, tier_delete_delay_ms) / SERIES_PER_PERIOD, least_ms));
}

struct described_topics {
    struct bucket_manifest *manifest;
    bool fits;
};

static bool add_described_topic(void *arg, const struct metadata_topic *topic)
{
    struct described_topics *topics = arg;

    topics->fits = topics->fits && bucket_manifest_add_topic(topics->manifest, &topic->id);
    return topics->fits;
}

bool backup_describe_broker(const struct backup_settings *settings, const struct metadata_image *image,
                            struct bucket_manifest *ret)
{
    struct described_topics topics = {ret, true};
    struct manifest_header *header = &ret->header;

    ret->name.time_ms = clock_wall_ms(settings->clock);
    ret->metadata_offset = metadata_image_offset(image);
    ret->has_authorizer = settings->has_authorizer;
    *header = (struct manifest_header){.node_id = settings->node_id,
                                       .is_standalone = metadata_is_standalone(settings->metadata),
                                       .has_backup = settings->options->tier_backup,
                                       .records_deletions = settings->deletions != NULL,
                                       .generation = tier_generation(settings->tier),
                                       .period_ms = OPTION_NOW(settings->options, tier_delete_delay_ms),
                                       .silence_ms = SILENT_GAPS * backup_regular_gap_ms(settings->options)};
    (void)gethostname(header->host, sizeof header->host - 1);
    if (settings->options->tier_writer[0] != '\0')
        header->writer_hash =
            siphash128((const uint64_t[2]){0}, str_of(settings->options->tier_writer)).low | 1;
    for (unsigned i = 0; i < metadata_broker_count(image) && !header->is_standalone; i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        if (broker->id != settings->node_id &&
            !run_ids_add(&header->registered,
                         (struct run_id){run_of_incarnation(&broker->incarnation), broker->id}))
            return false;
    }
    metadata_topic_each(image, add_described_topic, &topics);
    bucket_manifest_sort(ret);
    return topics.fits;
}

/* ---- objects for the tier ---- */

/* Returns the offset up to which the leader's objects replace those of another peer. */
static int64_t replaced_end_of(const struct backup_writer *writer, struct partition *partition,
                               const struct bucket_manifest *peer)
{
    const struct bucket_manifest *leader = &writer->publisher.last;
    const struct manifest_log *log;

    for (size_t i = 0; i < writer->peers.count; i++)
        if (writer->peers.at[i].manifest.header.node_id == partition_leader(partition))
            leader = &writer->peers.at[i].manifest;
    log = bucket_manifest_find(leader, &partition->topic_id, partition->index);
    return log != NULL && leader != peer ? manifest_log_named_end(log) : 0;
}

/* A follower that has missed a compaction would otherwise mix its own objects, which have a deleted key's
 * value, with the leader's, which lack the tombstone. False: out of memory. */
static bool withdraw_replaced_objects(const struct backup_writer *writer, struct partition *partition,
                                      const struct manifest_log *leaders)
{
    const struct manifest_log *own =
        bucket_manifest_find(&writer->publisher.last, &partition->topic_id, partition->index);
    int64_t named_end = manifest_log_named_end(leaders);
    bool fits = true;

    if (own == NULL || own->has_copy) /* a deposed leader's copy needs its objects */
        return true;
    for (size_t i = 0; i < own->object_count && fits; i++) {
        const struct tier_object *object = &own->objects[i];

        if (object->first_offset < named_end && object->next_offset > leaders->start_offset &&
            !manifest_log_names_object(leaders, object))
            fits = tier_withdraw_object(partition, object);
    }
    return fits;
}

/* An object from before a compaction may have values whose tombstones are gone. False: out of memory. */
static bool offer_current_objects(const struct backup_writer *writer, struct partition *partition,
                                  const struct bucket_manifest *manifest, const struct manifest_log *log)
{
    int64_t replaced_end = replaced_end_of(writer, partition, manifest);
    struct manifest_log current = {0};
    bool fits = true;

    if (manifest != &writer->publisher.last &&
        tier_follows_manifest(partition, manifest->header.node_id, manifest->metadata_offset))
        fits = withdraw_replaced_objects(writer, partition, log);
    for (size_t i = 0; i < log->object_count && fits; i++) {
        const struct tier_object *object = &log->objects[i];
        bool is_outdated = manifest == &writer->publisher.last
                               ? partition_has_compacted_object(partition, object)
                               : object->next_offset <= replaced_end ||
                                     tier_distrusts_peer_object(partition, object, manifest->header.node_id,
                                                                manifest->metadata_offset);

        fits = is_outdated || manifest_log_add_object(&current, object);
    }
    fits = fits && tier_offer_objects(partition, current.objects, current.object_count, log->start_offset);
    manifest_log_free(&current);
    return fits;
}

static enum pst_status offer_manifest(struct backup_writer *writer, const struct bucket_manifest *manifest,
                                      bool offers_objects)
{
    bool fits = true;

    for (size_t i = 0; i < manifest->log_count && fits; i++) {
        const struct manifest_log *log = &manifest->logs[i];
        struct partition *partition;

        if (partition_table_find_by_id(writer->settings->partition_table, &log->topic_id, log->partition,
                                       &partition) != PST_OK)
            continue;
        fits = offers_objects ? offer_current_objects(writer, partition, manifest, log)
                              : tier_offer_objects(partition, NULL, 0, log->start_offset);
        partition_unref(partition);
    }
    return fits ? PST_OK : manifests_lack_memory(&writer->error);
}

static enum pst_status note_old_snapshot(void *context, const struct store_entry *entry)
{
    struct backup_version *latest = context;
    struct backup_object object;

    if (backup_object_parse(tier_key_last_part(entry->key), &object) && object.kind == BACKUP_SNAPSHOT &&
        backup_version_compare(&object.version, latest) > 0)
        *latest = object.version;
    return PST_OK;
}

static bool has_any_topic(const struct backup_writer *writer)
{
    const struct metadata_image *image = metadata_acquire(writer->settings->metadata);
    bool has_topic = metadata_topic_count(image) > 0;

    metadata_release(image);
    return has_topic;
}

/* The old layout has no head that would keep its copies, so only the pause protects them from the sweep. */
static enum pst_status look_for_later_snapshot(struct backup_writer *writer)
{
    const struct manifest_index *index = &writer->publisher.index;
    struct tier_key prefix = backup_metadata_prefix(index->cluster_id);
    struct backup_version latest = {.offset = -1};
    const struct store_listing listing = {
        .prefix = prefix.text, .visit = note_old_snapshot, .context = &latest};
    enum pst_status status = store_list(index->store, &listing, &writer->error);

    if (status == PST_OK && latest.generation == tier_generation(writer->settings->tier) &&
        latest.offset >= writer->registered_offset)
        tier_pause_cleanup(writer->settings->tier, tier_key_of("prefix=%s", prefix.text).text);
    return status;
}

/* An old copy has old retention settings, and begins with objects that may have expired since. In a cluster,
 * the controllers and the leaders know better. */
static enum pst_status look_for_later_history(struct backup_writer *writer)
{
    const struct manifest_index *index = &writer->publisher.index;
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < index->series_count && status == PST_OK; i++) {
        const struct manifest_series *head = &index->series[i];
        struct bucket_manifest later;

        if (!manifest_series_is_head(head) || !publisher_is_overtaken_by(&writer->publisher, head))
            continue;
        tier_pause_cleanup(writer->settings->tier,
                           tier_key_of("head=%s", run_id_text(head->last->name.id).text).text);
        status = manifest_index_get(index, head->last->name.id, &later, &writer->error);
        if (status == PST_OK && later.header.generation == tier_generation(writer->settings->tier))
            status = offer_manifest(writer, &later, false);
        bucket_manifest_free(&later);
    }
    return status == PST_CORRUPT || status == PST_NOT_FOUND || status == PST_UNSUPPORTED ? PST_OK : status;
}

static enum pst_status survey_peers(struct backup_writer *writer)
{
    const struct metadata_image *image = metadata_acquire(writer->settings->metadata);
    struct bucket_manifest own = {0};
    enum pst_status status = backup_describe_broker(writer->settings, image, &own)
                                 ? PST_OK
                                 : manifests_lack_memory(&writer->error);

    metadata_release(image);
    if (status == PST_OK)
        status = peer_manifests_update(&writer->peers, &writer->publisher.index, &own.header, &writer->error);
    bucket_manifest_free(&own);
    for (size_t i = 0; i < writer->peers.count && status == PST_OK; i++)
        status = offer_manifest(writer, &writer->peers.at[i].manifest, true);
    return status == PST_OK ? peer_manifests_retire(&writer->peers, &writer->publisher, &writer->error)
                            : status;
}

/* ---- other histories ---- */

static void report_rival(struct backup_writer *writer, const struct manifest_series *own,
                         const struct manifest_series *rival)
{
    bool is_restored = rival->header.generation > own->header.generation;
    bool is_new = writer->rival[0] == '\0';

    if (rival->status != PST_OK) { /* it may be a peer's, and the next download may be intact */
        snprintf(writer->rival, sizeof writer->rival,
                 "the head %.40s cannot be read, so its writer is unknown",
                 run_id_text(rival->last->name.id).text);
        if (is_new)
            LOG_WARN("tier.rival", "reason=\"%s\" help=\"if this lasts, run penstock bucket verify\"",
                     writer->rival);
        return;
    }
    snprintf(writer->rival, sizeof writer->rival, "%s on %s has written the head %.40s",
             is_restored ? "a restored broker" : "another copy of the data", rival->header.host,
             run_id_text(rival->last->name.id).text);
    if (is_new && is_restored)
        LOG_ERROR("tier.superseded",
                  "generation=%lld owner=%lld reason=\"%s\" effect=\"the bucket keeps both histories\" "
                  "help=\"move the clients to the restored broker, and stop this one\"",
                  (long long)own->header.generation, (long long)rival->header.generation, writer->rival);
    else if (is_new)
        LOG_WARN("tier.rival",
                 "reason=\"%s\" effect=\"the bucket keeps both histories\" help=\"stop the copy that you do "
                 "not need, and run penstock bucket forget for its head\"",
                 writer->rival);
}

static bool is_registered_run(const struct backup_writer *writer, uint64_t run)
{
    const struct metadata_image *image = metadata_acquire(writer->settings->metadata);
    bool is_registered = false;

    for (unsigned i = 0; i < metadata_broker_count(image); i++)
        is_registered |= run_of_incarnation(&metadata_broker_at(image, i)->incarnation) == run;
    metadata_release(image);
    return is_registered;
}

/* A replaced disk, a removed broker and a promotion leave a head that looks like a rival until a later round
 * takes it over. Such a head publishes nothing more, whereas a running clone does. */
static bool may_be_taken_over(struct backup_writer *writer, const struct manifest_series *own,
                              const struct manifest_series *head)
{
    int64_t now_ms = clock_wall_ms(writer->settings->clock);
    bool has_published = writer->suspect_ms != 0 && head->last->stored_ms > writer->suspect_stored_ms;

    if (own->header.is_standalone || head->status != PST_OK ||
        head->header.generation != own->header.generation)
        return false;
    if (writer->suspect_ms == 0)
        writer->suspect_ms = now_ms;
    writer->suspect_stored_ms = head->last->stored_ms;
    return writer->rival[0] == '\0' && !has_published &&
           now_ms - writer->suspect_ms < max_i64(2 * own->header.silence_ms, TAKEOVER_MS);
}

static void look_for_other_histories(struct backup_writer *writer)
{
    const struct publisher *publisher = &writer->publisher;
    const struct manifest_index *index = &publisher->index;
    const struct manifest_series *own = manifest_index_last_of_run(index, publisher->run), *rival = NULL;

    if (own != NULL)
        backup_look_for_revert(writer, own->last->name.id);
    /* Without its own header, the broker would take every peer for a restored broker. */
    if (own == NULL || own->header.is_empty || own->status != PST_OK)
        return;
    for (const struct manifest_series *head = index->series; head < index->series + index->series_count;
         head++)
        if (manifest_series_is_head(head) && manifest_heads_are_rivals(index, own, head) &&
            (rival == NULL || head->last->stored_ms > rival->last->stored_ms) &&
            (own->header.is_standalone || head->status != PST_OK ||
             !is_registered_run(writer, head->base.run)))
            rival = head;
    if (rival == NULL) {
        writer->rival[0] = '\0';
        writer->suspect_ms = 0;
    } else if (!may_be_taken_over(writer, own, rival)) {
        report_rival(writer, own, rival);
    }
    publisher_describe_kept(publisher, writer->kept, sizeof writer->kept);
}

/* ---- a survey ---- */

static enum pst_status update_writer_index(struct backup_writer *writer)
{
    struct manifest_index *index = &writer->publisher.index;
    int64_t now_ms = clock_wall_ms(writer->settings->clock);
    bool is_whole = index->count < SMALL_INDEX_COUNT || now_ms < writer->surveyed_ms ||
                    now_ms - writer->indexed_ms >= WHOLE_INDEX_MS;
    enum pst_status status =
        is_whole ? publisher_read_index(&writer->publisher, &writer->error)
                 : manifest_index_extend(index, writer->surveyed_ms - SURVEY_OVERLAP_MS, &writer->error);

    if (status == PST_OK)
        writer->surveyed_ms = now_ms;
    if (status == PST_OK && is_whole)
        writer->indexed_ms = now_ms;
    return status;
}

static enum pst_status read_surveyed_manifests(struct backup_writer *writer)
{
    const struct backup_settings *settings = writer->settings;
    enum pst_status status = PST_OK;

    if (!writer->is_loaded) {
        status = tier_check_store(settings->tier, &writer->error);
        if (status == PST_OK)
            status = publisher_load(&writer->publisher, &writer->error);
        if (status == PST_OK)
            status = offer_manifest(writer, &writer->publisher.last, true);
    }
    if (status != PST_OK || tier_is_rehearsal(settings->tier))
        return status;
    status = update_writer_index(writer);
    if (status != PST_OK)
        return status;
    look_for_other_histories(writer);
    backup_look_for_abandoned_cluster(writer);
    if (!metadata_is_standalone(settings->metadata))
        return survey_peers(writer);
    if (!writer->is_loaded && !writer->publisher.has_last && has_any_topic(writer))
        status = look_for_later_snapshot(writer);
    return writer->is_loaded || status != PST_OK ? status : look_for_later_history(writer);
}

enum pst_status backup_survey(struct backup_writer *writer)
{
    enum pst_status status;

    tier_begin_survey(writer->settings->tier);
    status = read_surveyed_manifests(writer);
    writer->is_loaded |= status == PST_OK;
    tier_end_survey(writer->settings->tier, status == PST_OK,
                    !writer->publisher.has_last || writer->peers.has_old_release);
    return status;
}
