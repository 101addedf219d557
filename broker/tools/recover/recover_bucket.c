/* penstock recover --from URL. A partition is downloaded into a scratch directory, which then serves as its
 * file backup. Only a round that these data directories have published is used. */
#include "broker/tools/recover/recover.h"

#include "broker/core/log/manager/log_manager.h"
#include "broker/services/backup/bucket_note.h"
#include "broker/services/backup/entry_reader.h"
#include "broker/tools/backup/log_download.h"
#include "common/minmax.h"

#include <errno.h>
#include <stdlib.h>

#define RESTORE_INSTEAD "penstock restore makes a new data directory from any round"

struct recover_bucket {
    struct store_flags flags;
    struct tier_key head;
    struct bucket_contents contents;
    struct bucket_histories histories;
    char scratch[PATH_MAX]; /* empty: there is none */
    struct data_dir downloaded;
};

static bool choose_noted_round(struct recover *recover, const struct data_dir *home, struct bucket_note *note,
                               struct run_id *ret)
{
    const char *head = recover->store.heads;

    if (home == NULL || home->meta_status != PST_OK || bucket_note_load(home->path, note) != PST_OK ||
        note->sent[0].run == 0) {
        cli_error(&recover->cli,
                  "no file " BUCKET_NOTE_FILE " beside the metadata says which round in the bucket is this "
                  "broker's; name all its data directories. " RESTORE_INSTEAD);
        return false;
    }
    *ret = note->checked.id;
    if (head == NULL || (run_id_parse(str_of(head), ret) &&
                         run_ids_reach(&(struct run_ids){.at = note->sent, .count = BUCKET_NOTE_RUNS}, *ret)))
        return true;
    cli_error(&recover->cli, "%s is not a round from the last %d starts of %s; " RESTORE_INSTEAD, head,
              BUCKET_NOTE_RUNS, home->path);
    return false;
}

/* The broker may have been killed after a round had reached the store, and before it could note that round as
 * checked. Sets *id to the last such round that is intact, if there is one. */
static bool prefer_unchecked_round(const struct bucket_contents *contents, const struct bucket_note *note,
                                   struct run_id *id)
{
    for (size_t i = 0; i < BUCKET_NOTE_RUNS; i++) {
        const struct listed_manifest *round = manifest_index_round_up_to(&contents->index, note->sent[i]);
        bool is_checked_run = note->sent[i].run == note->checked.id.run;

        if (round != NULL && (!is_checked_run || round->name.id.number > note->checked.id.number)) {
            struct bucket_manifest manifest;
            struct store_error error;
            enum pst_status status = manifest_index_get(&contents->index, round->name.id, &manifest, &error);

            bucket_manifest_free(&manifest);
            if (status == PST_OK)
                *id = round->name.id;
            if (!bucket_is_damage(status))
                return status == PST_OK || bucket_fail(contents, &error);
        }
        if (is_checked_run)
            break;
    }
    if (id->run == 0)
        cli_error(contents->cli, "the bucket has no round of this broker; " RESTORE_INSTEAD);
    return id->run != 0;
}

static bool is_topic_of_round(const void *arg, const struct bucket_topic *topic)
{
    (void)arg;
    return topic->is_in_metadata && !topic->is_deleted;
}

bool recover_open_bucket(struct recover *recover)
{
    const struct data_dir *home = recover_metadata_dir(&recover->dirs);
    struct recover_bucket *bucket;
    struct bucket_note note;
    struct run_id id;

    recover_close_bucket(recover);
    if (recover->bucket_url == NULL)
        return true;
    if (!choose_noted_round(recover, home, &note, &id))
        return false;
    recover->bucket = bucket = calloc(1, sizeof *bucket);
    if (bucket == NULL)
        return recover_check(recover, PST_NOMEM, recover->bucket_url);
    bucket->flags = recover->store;
    bucket->flags.cluster_id = home->meta.cluster_id;
    if (bucket_open(&recover->cli, &bucket->flags, recover->bucket_url, &bucket->contents) != CLI_OK ||
        (recover->store.heads == NULL && !prefer_unchecked_round(&bucket->contents, &note, &id)))
        return false;
    bucket->head = run_id_text(id);
    bucket->flags.heads = bucket->head.text;
    if (!bucket_contents_read(&bucket->contents))
        return false;
    for (size_t i = 0; i < bucket->contents.round_count; i++)
        if (run_id_equal(bucket->contents.rounds[i].name.id, id))
            return bucket_histories_read(&bucket->contents, HISTORY_NAMES, is_topic_of_round, NULL,
                                         &bucket->histories);
    cli_error(&recover->cli, "another history has replaced the round %s; " RESTORE_INSTEAD,
              bucket->head.text);
    return false;
}

void recover_close_bucket(struct recover *recover)
{
    if (recover->bucket == NULL)
        return;
    bucket_histories_free(&recover->bucket->histories);
    bucket_close(&recover->bucket->contents);
    free(recover->bucket);
    recover->bucket = NULL;
}

static const struct partition_history *history_of_folder(const struct recover_bucket *bucket,
                                                         const char *name, const struct uuid *topic_id)
{
    struct str topic;
    int32_t index;

    if (!log_dir_name_parse(str_of(name), &topic, &index))
        return NULL;
    for (size_t i = 0; i < bucket->histories.count; i++)
        if (bucket->histories.at[i].index == index &&
            uuid_equal(&bucket->histories.at[i].topic->id, topic_id))
            return &bucket->histories.at[i];
    return NULL;
}

static bool download_to_scratch(struct recover *recover, const char *name, struct partition_history *history)
{
    struct recover_bucket *bucket = recover->bucket;
    const char *base = getenv("TMPDIR");

    tree_path(base != NULL && base[0] != '\0' ? base : "/tmp", "penstock-recover-XXXXXX", bucket->scratch);
    if (mkdtemp(bucket->scratch) == NULL) {
        cli_error(&recover->cli, "%s: %s", bucket->scratch, strerror(errno));
        bucket->scratch[0] = '\0';
        return false;
    }
    return logs_download(&bucket->contents, &(struct bucket_histories){.at = history, .count = 1},
                         bucket->scratch, true) &&
           data_dir_open(&recover->cli, bucket->scratch, DATA_READ_LIVE, &bucket->downloaded) &&
           (!history->log.has_copy ||
            recover_check(recover,
                          data_dir_set_offset(&bucket->downloaded, DATA_CLEANED, name,
                                              history->log.copy.cleaned_offset),
                          bucket->scratch));
}

bool recover_download(struct recover *recover, const char *name, const struct uuid *topic_id, int64_t offset,
                      const struct data_dir **ret)
{
    const struct partition_history *whole = history_of_folder(recover->bucket, name, topic_id);
    struct partition_history part;

    if (whole == NULL || (whole->end <= offset && whole->problems.length == 0))
        return true;
    if (whole->problems.length > 0) {
        recover_report(recover, RECOVER_BLOCKED, name, NULL, "its backup in the bucket cannot be read: %s",
                       (const char *)whole->problems.at);
        return false;
    }
    if (whole->source == HISTORY_EMPTY)
        return true;
    /* The batch before the offset shows whether both logs have the same history. */
    part = *whole;
    part.start = max_i64(whole->start, min_i64(offset - 1, history_local_start(whole)));
    for (size_t i = 0; i < part.log.object_count && part.log.objects[i].next_offset <= part.start; i++)
        part.object_bytes -= part.log.objects[i].log_bytes;
    if (download_to_scratch(recover, name, &part)) {
        *ret = &recover->bucket->downloaded;
        return true;
    }
    recover_report(recover, RECOVER_BLOCKED, name, NULL,
                   "its backup cannot be downloaded from the bucket into TMPDIR");
    return false;
}

void recover_drop_download(struct recover *recover)
{
    if (recover->bucket == NULL || recover->bucket->scratch[0] == '\0')
        return;
    data_dir_close(&recover->bucket->downloaded);
    tree_remove(recover->bucket->scratch);
    recover->bucket->scratch[0] = '\0';
}
