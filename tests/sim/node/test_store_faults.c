/* A copy of a record goes only when its replacement is durable. Each scenario runs once for every request
 * that it sends to the store and every way in which that request can fail.
 *
 * Between two changes of the bucket, the disk can only lose copies. So the records are looked for before each
 * change and after each tick, in the files of the disk and through the manifests of the bucket. */
#include "broker/core/log/files/trash.h"
#include "broker/services/backup/entry_reader.h"
#include "broker/services/backup/manifest_index.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/node/tiering.h"

#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define PERIOD_TICKS 2                  /* penstock.tier.delete.delay.ms */
#define OUTAGE_TICKS (PERIOD_TICKS + 1) /* after the scenario's last step */
#define RECORDS_MAX  32
#define UNSYNCED_MAX 64

/* Each batch has one record. A set of records has a bit for each offset. */
struct watched_log {
    const char *topic;
    int32_t index;
    struct uuid topic_id;
    bool is_deleted;
    uint32_t crcs[RECORDS_MAX];
    uint32_t owed;      /* the user has written them, and has not given them up */
    uint32_t in_bucket; /* at the last check */
    uint32_t saved;     /* the bucket had them after a tick without a failure, so the broker may rely on it */
};

static const struct failure {
    const char *name;
    const char *verbs; /* that fail */
    enum request_fate fate;
    bool lasts;    /* from the Nth request on */
    bool restarts; /* the service, after the tick of the Nth request */
} failures[] = {
    {"is refused", "PUT GET LIST SYNC DELETE", REQUEST_IS_REFUSED},
    {"takes effect, but fails", "PUT DELETE", REQUEST_LOSES_RESPONSE},
    {"takes effect, but fails before a restart", "PUT DELETE", REQUEST_LOSES_RESPONSE, .restarts = true},
    {"begins an outage", "PUT GET LIST SYNC DELETE", REQUEST_IS_REFUSED, .lasts = true},
    {"is the first of the uploads that are refused", "PUT", REQUEST_IS_REFUSED, .lasts = true},
    {"is the first of the changes that take effect, but fail", "PUT DELETE", REQUEST_LOSES_RESPONSE,
     .lasts = true},
};

static struct trial {
    const struct failure *failure;
    unsigned number;     /* N, among the requests with the failure's verbs */
    unsigned seen_count; /* of those */
    bool is_armed;
    unsigned failed_count;
    bool has_restarted;
    unsigned deleted_packs;
    struct watched_log logs[3];
    unsigned log_count;
    const char *unsynced[UNSYNCED_MAX]; /* keys that a directory shows, but that a power cut would take */
    unsigned unsynced_count;
} trial;

#define FOR_EACH_LOG(name)                                                                                   \
    for (struct watched_log *name = trial.logs; name < trial.logs + trial.log_count; name++)

/* ---- finding the copies ---- */

static uint32_t records_among(const struct watched_log *log, const uint8_t *bytes, size_t size_bytes)
{
    struct record_batch_info batch;
    uint32_t found = 0;

    for (size_t at = 0; record_batch_read_header(bytes + at, size_bytes - at, &batch) == PST_OK &&
                        batch.size_bytes <= size_bytes - at;
         at += batch.size_bytes)
        if (batch.base_offset < RECORDS_MAX && batch.crc == log->crcs[batch.base_offset] &&
            record_batch_crc_matches(bytes + at, batch.size_bytes))
            found |= UINT32_C(1) << batch.base_offset;
    return found;
}

/* The folder of a deleted topic counts only while the trash spares it. */
static uint32_t records_on_disk(const struct watched_log *log)
{
    const char *folder = path_in(node.disk.root, tier_key_of("%s.*-%d*", log->topic, log->index).text);
    uint32_t found = 0;
    glob_t files;

    if (glob(path_in(folder, "*.log"), 0, NULL, &files) != 0)
        return 0;
    for (size_t i = 0; i < files.gl_pathc; i++) {
        char *path = files.gl_pathv[i];
        size_t size_bytes;
        char *bytes = file_get(path, &size_bytes);

        *strrchr(path, '/') = '\0';
        if (!log->is_deleted || path_exists(path_in(path, TRASH_UNSAVED_FILE)))
            found |= records_among(log, (const uint8_t *)bytes, size_bytes);
        free(bytes);
    }
    globfree(&files);
    return found;
}

struct entry_search {
    struct entry_reader reader;
    const struct watched_log *log;
    uint32_t found;
};

static struct tier_key key_of_pack(const struct entry_reader *reader, const struct copy_part *part)
{
    (void)reader;
    return bucket_pack_key("c", part->pack);
}

static enum pst_status note_found_records(struct entry_reader *reader, uint8_t *bytes, size_t size_bytes)
{
    struct entry_search *search = CONTAINER_OF(reader, struct entry_search, reader);

    search->found |= records_among(search->log, bytes, size_bytes);
    return PST_OK;
}

/* `entry` may be NULL. A missing object ends the reading, as it ends a restore. */
static uint32_t records_of_entry(const struct watched_log *log, const struct manifest_log *entry)
{
    struct store_error error;
    struct entry_search search = {
        {.store = tiering.view,
         .entry = entry,
         .prefix = tier_partition_prefix("c", str_of(log->topic), &log->topic_id, log->index),
         .key_of_part = key_of_pack,
         .take = note_found_records,
         .error = &error},
        log};

    if (entry == NULL ||
        entry_read(&search.reader, entry->start_offset, manifest_log_saved_end(entry)) != PST_OK)
        return search.found;
    return search.found & UINT32_MAX << entry->start_offset;
}

/* An undelete takes the best entry of the manifests that have the topic. */
static uint32_t records_of_deleted_log(const struct watched_log *log, const struct manifest_index *index)
{
    const struct manifest_log *best_entry = NULL;
    struct bucket_manifest best = {0};
    struct store_error error;
    uint32_t found;

    for (size_t i = 0; i < index->count; i++) {
        struct bucket_manifest manifest = {0};
        enum pst_status status = manifest_index_get(index, index->manifests[i].name.id, &manifest, &error);
        const struct manifest_log *entry =
            status == PST_OK ? bucket_manifest_find(&manifest, &log->topic_id, log->index) : NULL;

        if (entry != NULL && manifest_log_outranks(entry, best_entry)) {
            bucket_manifest_free(&best);
            best = manifest;
            best_entry = entry;
        } else {
            bucket_manifest_free(&manifest);
        }
    }
    found = records_of_entry(log, best_entry);
    bucket_manifest_free(&best);
    return found;
}

/* Leaves *ret empty if the bucket has nothing to restore. Rivals fail the test. */
static void read_head(const struct manifest_index *index, struct bucket_manifest *ret)
{
    struct run_ids wanted = {0}, chosen = {0};
    struct store_error error;
    enum pst_status status = manifest_index_choose(index, &wanted, INT64_MAX, &chosen, &error);

    *ret = (struct bucket_manifest){0};
    if (status != PST_NOT_FOUND) {
        assert_int_equal(status, PST_OK);
        assert_int_equal(manifest_index_get(index, chosen.at[0], ret, &error), PST_OK);
    }
    free(chosen.at);
}

/* ---- the rule ---- */

static void expect_none(uint32_t records, const struct watched_log *log, const char *problem)
{
    if (records != 0)
        fail_msg("offset %d of %s-%d %s; request %u %s", __builtin_ctz(records), log->topic, log->index,
                 problem, trial.number, trial.failure->name);
}

static void check_visible_copies(const char *problem)
{
    struct manifest_index index = {tiering.view, "c"};
    struct bucket_manifest head;
    struct store_error error;

    assert_int_equal(manifest_index_read(&index, &error), PST_OK);
    read_head(&index, &head);
    FOR_EACH_LOG (log) {
        uint32_t in_bucket;

        if (log->owed == 0)
            continue;
        in_bucket = log->is_deleted
                        ? records_of_deleted_log(log, &index)
                        : records_of_entry(log, bucket_manifest_find(&head, &log->topic_id, log->index));
        if ((log->owed & ~in_bucket) != 0)
            expect_none(log->owed & ~in_bucket & ~records_on_disk(log), log, problem);
        expect_none(log->owed & ~in_bucket & log->saved, log, "has left the bucket");
        log->in_bucket = in_bucket;
    }
    bucket_manifest_free(&head);
    manifest_index_free(&index);
}

static const char *path_of_key(const char *key)
{
    return path_in(node.options.tier_url + strlen("file://"), key);
}

static const char *hiding_place(unsigned index)
{
    return path_in(node.disk.root, tier_key_of("unsynced%u", index).text);
}

static void check_copies(void)
{
    check_visible_copies("has no copy");
    if (trial.unsynced_count == 0)
        return;
    for (unsigned i = 0; i < trial.unsynced_count; i++)
        rename(path_of_key(trial.unsynced[i]), hiding_place(i)); /* fails if the object was deleted */
    check_visible_copies("has no synced copy");
    for (unsigned i = 0; i < trial.unsynced_count; i++)
        rename(hiding_place(i), path_of_key(trial.unsynced[i]));
}

/* ---- the failures ---- */

/* A PUT or a SYNC syncs each folder on the way to its key. A DELETE syncs only its own folder. Even if that
 * fails, the names in a folder change in order, so the deletion cannot outlast an earlier upload. */
static void note_synced_folders(const char *key, bool includes_parents)
{
    unsigned count = 0;

    for (unsigned i = 0; i < trial.unsynced_count; i++) {
        const char *other = trial.unsynced[i];
        size_t folder_length = (size_t)(strrchr(other, '/') + 1 - other);

        if (strncmp(key, other, folder_length) != 0 ||
            (!includes_parents && strchr(key + folder_length, '/') != NULL))
            trial.unsynced[count++] = other;
    }
    trial.unsynced_count = count;
}

static bool should_fail(const char *verb)
{
    if (!trial.is_armed || strstr(trial.failure->verbs, verb) == NULL)
        return false;
    return ++trial.seen_count == trial.number || (trial.failed_count > 0 && trial.failure->lasts);
}

static enum request_fate check_and_choose_fate(const char *verb, const char *key)
{
    enum request_fate fate = should_fail(verb) ? trial.failure->fate : REQUEST_SUCCEEDS;
    bool is_put = strcmp(verb, "PUT") == 0, is_deletion = strcmp(verb, "DELETE") == 0;
    bool syncs_parents = is_put || strcmp(verb, "SYNC") == 0;

    if (fate != REQUEST_SUCCEEDS && trial.failed_count == 0)
        printf("%s %s fails\n", verb, key);
    /* Up to request N - 1, the previous run has had the same states. */
    if (fate != REQUEST_IS_REFUSED && (syncs_parents || is_deletion) && trial.seen_count + 1 >= trial.number)
        check_copies();
    trial.failed_count += fate != REQUEST_SUCCEEDS;
    if ((syncs_parents && fate == REQUEST_SUCCEEDS) || (is_deletion && fate != REQUEST_IS_REFUSED))
        note_synced_folders(key, syncs_parents);
    if (fate == REQUEST_LOSES_RESPONSE && is_put && !path_exists(path_of_key(key))) {
        assert_true(trial.unsynced_count < UNSYNCED_MAX);
        trial.unsynced[trial.unsynced_count++] = arena_str_dup(node.arena, str_of(key));
    }
    return fate;
}

/* ---- the steps of a scenario ---- */

static void tick(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        unsigned failed_count = trial.failed_count;

        tiering_tick(1);
        if (node.disk.env.trash != NULL)
            trash_step(node.disk.env.trash, NULL, UINT_MAX);
        check_copies();
        FOR_EACH_LOG (log)
            log->saved |= trial.failed_count == failed_count ? log->in_bucket : 0;
        if (trial.failed_count > 0 && trial.failure->restarts && !trial.has_restarted) {
            trial.has_restarted = true;
            tiering_restart();
        }
    }
}

static struct watched_log *watch(const char *topic, int32_t index)
{
    trial.logs[trial.log_count] = (struct watched_log){topic, index, node_topic_id(topic)};
    return &trial.logs[trial.log_count++];
}

static void append_to_all(void)
{
    FOR_EACH_LOG (log) {
        int64_t offset;
        struct wire_records batch;

        if (log->is_deleted)
            continue;
        offset = node_offsets(log->topic, log->index).end;
        batch = records_at(0, 0, arena_printf(node.arena, "%s/%d/%" PRId64, log->topic, log->index, offset));
        assert_true(offset < RECORDS_MAX);
        log->crcs[offset] = records_info(batch).crc;
        log->owed |= UINT32_C(1) << offset;
        node_append(log->topic, log->index, batch);
    }
    node_settle();
}

static void close_segment(const struct watched_log *log)
{
    assert_int_equal(log_roll_below(partition_log(node_partition(log->topic, log->index)), INT64_MAX),
                     PST_OK);
    node_settle();
}

/* Adds the topic "u", and returns the log of its first partition. */
static struct watched_log *start_backup(const char *partitions)
{
    tiering_save_deleted_topics();
    node_add_topic("u", partitions);
    node_set_topic("u", "file.delete.delay.ms", "0");
    tiering_restart();
    return watch("u", 0);
}

static void delete_second_topic(void)
{
    node_delete_topic("u");
    FOR_EACH_LOG (log)
        log->is_deleted = strcmp(log->topic, "u") == 0;
}

/* Ends the failures. The broker must then reach the goal, and the bucket must get all records. */
static void recover_until(bool (*is_reached)(void))
{
    if (trial.failed_count > 0 && trial.failure->lasts)
        tick(OUTAGE_TICKS);
    else if (trial.failed_count == 0 && !is_reached())
        fail_msg("without a failure, the scenario ends before its goal");
    trial.is_armed = false;
    for (unsigned ticks = 0; ticks == 0 || !is_reached(); ticks++) {
        if (ticks == MANY_TICKS)
            fail_msg("the broker does not recover; request %u %s", trial.number, trial.failure->name);
        tick(1);
    }
    FOR_EACH_LOG (log)
        expect_none(log->owed & ~log->saved, log, "never reaches the bucket");
}

static void fail_each_request(void (*scenario)(struct watched_log *t))
{
    for (const struct failure *failure = failures; failure < failures + sizeof failures / sizeof *failures;
         failure++) {
        unsigned number = 0;

        do {
            trial = (struct trial){failure, ++number};
            printf("request %u %s\n", number, failure->name);
            tiering_set_up(NULL);
            tiering.is_standalone = tiering.sweeps_after_failure = true;
            tiering.choose_fate = check_and_choose_fate;
            node.options.tier_delete_delay_ms = PERIOD_TICKS * TICK_MS;
            node.options.tier_backup_interval_ms = TICK_MS;
            scenario(watch("t", 0));
            tiering_tear_down(NULL);
        } while (trial.failed_count > 0);
        assert_true(number > 1);
    }
}

/* ---- the scenarios ---- */

static bool has_saved_everything(void)
{
    FOR_EACH_LOG (log)
        if ((log->owed & ~log->saved) != 0)
            return false;
    return true;
}

static void run_first_round(struct watched_log *t)
{
    start_backup("1");
    append_to_all();
    close_segment(t);
    append_to_all();
    trial.is_armed = true;
    tick(1);
    recover_until(has_saved_everything);
}

static bool has_deleted_pack(void)
{
    trial.deleted_packs += tiering_requests("DELETE c/packs/*");
    return trial.deleted_packs > 0;
}

/* A segment's object and a merged part replace the parts of the first pack. */
static void run_later_rounds(struct watched_log *t)
{
    start_backup("1");
    append_to_all();
    tick(1);
    trial.is_armed = true;
    append_to_all();
    close_segment(t);
    tick(PERIOD_TICKS + 2);
    recover_until(has_deleted_pack);
}

static bool has_no_local_records(void)
{
    return records_on_disk(&trial.logs[0]) == 0;
}

static void apply_local_retention(struct watched_log *t)
{
    tiering_release();
    trial.is_armed = true;
    for (int i = 0; i < 2; i++) {
        append_to_all();
        close_segment(t);
        tick(1);
    }
    tick(1);
    recover_until(has_no_local_records);
}

static bool has_removed_folders(void)
{
    glob_t folders;
    int result = glob(path_in(node.disk.root, "u.*"), 0, NULL, &folders);

    globfree(&folders);
    return result == GLOB_NOMATCH;
}

/* The topic has records that are only in an object, only in a pack, and only on the disk. */
static void save_deleted_topic(struct watched_log *t)
{
    struct watched_log *u = start_backup("1 1");

    (void)t;
    watch("u", 1);
    node.options.tier_delete_delay_ms = HOUR_MS;
    node_set_topic("u", "remote.storage.enable", "true");
    node_set_topic("u", "local.retention.bytes", "0");
    append_to_all();
    close_segment(u);
    tick(2);
    assert_int_equal(records_on_disk(u), 0);
    node_set_topic("u", "local.retention.bytes", NULL);
    append_to_all();
    tick(1);
    append_to_all();
    close_segment(u);
    append_to_all();
    delete_second_topic();
    trial.is_armed = true;
    tick(1);
    recover_until(has_removed_folders);
}

static bool has_only_second_object(void)
{
    return strcmp(tiering_objects(), "1-2") == 0 && tiering_count("*.seg") == 1 &&
           tiering_count("c/packs/*") == 1;
}

/* An object expires, and so does a deleted topic. Their neighbors in the log and in a pack must stay. */
static void expire(struct watched_log *t)
{
    struct watched_log *u = start_backup("1");

    for (int i = 0; i < 2; i++) {
        node_pass_ms(HOUR_MS);
        append_to_all();
        close_segment(t);
    }
    close_segment(u);
    tiering_release();
    tick(2);
    assert_true(has_no_local_records());
    node_set_topic("t", "local.retention.bytes", NULL);
    append_to_all();
    tick(1);
    t->owed &= ~UINT32_C(1);
    node_set_topic("t", "retention.ms", "1800000");
    u->owed = 0;
    delete_second_topic();
    trial.is_armed = true;
    tick(PERIOD_TICKS + 2);
    recover_until(has_only_second_object);
}

static void a_first_round_loses_nothing(void **state)
{
    (void)state;
    fail_each_request(run_first_round);
}

static void a_pack_stays_until_its_replacement_is_published(void **state)
{
    (void)state;
    fail_each_request(run_later_rounds);
}

static void a_segment_stays_on_the_disk_until_the_bucket_has_it(void **state)
{
    (void)state;
    fail_each_request(apply_local_retention);
}

static void a_deleted_topic_stays_on_the_disk_until_the_bucket_has_it(void **state)
{
    (void)state;
    fail_each_request(save_deleted_topic);
}

static void an_expiry_takes_nothing_else(void **state)
{
    (void)state;
    fail_each_request(expire);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_first_round_loses_nothing),
        cmocka_unit_test(a_pack_stays_until_its_replacement_is_published),
        cmocka_unit_test(a_segment_stays_on_the_disk_until_the_bucket_has_it),
        cmocka_unit_test(a_deleted_topic_stays_on_the_disk_until_the_bucket_has_it),
        cmocka_unit_test(an_expiry_takes_nothing_else),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
