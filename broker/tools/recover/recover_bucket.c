/* penstock recover --from URL. A partition is downloaded into a scratch directory, which then serves as its
 * file backup. Only a round that these data directories have published is used. */
#include "broker/tools/recover/recover.h"

#include "broker/core/log/manager/log_manager.h"
#include "broker/services/backup/entry_reader.h"
#include "broker/services/backup/repair_rounds.h"
#include "broker/tools/backup/log_download.h"
#include "common/minmax.h"

#include <errno.h>
#include <stdlib.h>

#define RESTORE_INSTEAD "penstock restore makes a new data directory from any round"

struct opened_round {
    struct run_id id;
    struct tier_key head;
    struct store_flags flags;
    struct bucket_contents contents;
    struct bucket_histories histories;
    bool is_read;
};

struct recover_bucket {
    struct store_flags flags;
    struct bucket_contents listed; /* only its index */
    struct bucket_note note;
    struct bucket_manifest checked;
    struct repair_rounds choice;
    struct opened_round rounds[BUCKET_NOTE_RUNS + 1];
    size_t round_count;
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

static bool is_topic_of_round(const void *arg, const struct bucket_topic *topic)
{
    (void)arg;
    return topic->is_in_metadata && !topic->is_deleted;
}

static bool read_opened_round(struct recover *recover, struct opened_round *round)
{
    round->head = run_id_text(round->id);
    round->flags = recover->bucket->flags;
    round->flags.heads = round->head.text;
    if (bucket_open(&recover->cli, &round->flags, recover->bucket_url, &round->contents) != CLI_OK ||
        !bucket_contents_read(&round->contents))
        return false;
    for (size_t i = 0; i < round->contents.round_count; i++)
        if (run_id_equal(round->contents.rounds[i].name.id, round->id))
            return bucket_histories_read(&round->contents, HISTORY_NAMES, is_topic_of_round, NULL,
                                         &round->histories);
    cli_error(&recover->cli, "another history has replaced the round %s; " RESTORE_INSTEAD, round->head.text);
    return false;
}

/* Reads each round only once. Returns NULL after an error. */
static const struct opened_round *open_round(struct recover *recover, struct run_id id)
{
    struct recover_bucket *bucket = recover->bucket;
    struct opened_round *round = bucket->rounds;

    while (round < bucket->rounds + bucket->round_count && !run_id_equal(round->id, id))
        round++;
    if (round == bucket->rounds + bucket->round_count) {
        bucket->round_count++;
        round->id = id;
        round->is_read = read_opened_round(recover, round);
    }
    return round->is_read ? round : NULL;
}

static const struct opened_round *open_round_for(struct recover *recover, const struct uuid *topic_id,
                                                 int32_t partition)
{
    struct recover_bucket *bucket = recover->bucket;
    const struct bucket_manifest *chosen;
    struct store_error error;

    if (recover->store.heads != NULL)
        return bucket->rounds;
    chosen = repair_rounds_choose(&bucket->choice, topic_id, partition, &error);
    if (chosen == NULL)
        bucket_fail(&bucket->listed, &error);
    else if (chosen->name.id.run == 0 && bucket->note.checked.id.run == 0)
        cli_error(&recover->cli, "the bucket has no round of this broker; " RESTORE_INSTEAD);
    else /* if the checked round is lost, reading it gives the reason */
        return open_round(recover, chosen->name.id.run != 0 ? chosen->name.id : bucket->note.checked.id);
    return NULL;
}

bool recover_open_bucket(struct recover *recover)
{
    const struct data_dir *home = recover_metadata_dir(&recover->dirs);
    struct recover_bucket *bucket;
    struct store_error error;
    enum pst_status status;
    struct run_id id;

    recover_close_bucket(recover);
    if (recover->bucket_url == NULL)
        return true;
    recover->bucket = bucket = calloc(1, sizeof *bucket);
    if (bucket == NULL)
        return recover_check(recover, PST_NOMEM, recover->bucket_url);
    if (!choose_noted_round(recover, home, &bucket->note, &id))
        return false;
    bucket->flags = recover->store;
    bucket->flags.cluster_id = home->meta.cluster_id;
    if (recover->store.heads != NULL)
        return open_round(recover, id) != NULL;
    if (bucket_open(&recover->cli, &bucket->flags, recover->bucket_url, &bucket->listed) != CLI_OK)
        return false;
    bucket->flags.cluster_id = bucket->listed.cluster_id;
    status = manifest_index_get(&bucket->listed.index, id, &bucket->checked, &error);
    if (bucket_is_damage(status))
        bucket_manifest_free(&bucket->checked);
    else if (status != PST_OK)
        return bucket_fail(&bucket->listed, &error);
    bucket->choice = (struct repair_rounds){&bucket->listed.index, &bucket->note, &bucket->checked};
    /* A useless bucket must fail before any repair. */
    return open_round_for(recover, &(struct uuid){0}, 0) != NULL;
}

void recover_close_bucket(struct recover *recover)
{
    struct recover_bucket *bucket = recover->bucket;

    if (bucket == NULL)
        return;
    for (size_t i = 0; i < bucket->round_count; i++) {
        bucket_histories_free(&bucket->rounds[i].histories);
        bucket_close(&bucket->rounds[i].contents);
    }
    repair_rounds_free(&bucket->choice);
    bucket_manifest_free(&bucket->checked);
    bucket_close(&bucket->listed);
    free(bucket);
    recover->bucket = NULL;
}

/* Leaves *ret as it is if the bucket lacks the partition. */
static bool find_history_of_folder(struct recover *recover, const char *name, const struct uuid *topic_id,
                                   const struct partition_history **ret)
{
    const struct opened_round *round;
    struct str topic;
    int32_t index;

    if (!log_dir_name_parse(str_of(name), &topic, &index))
        return true;
    round = open_round_for(recover, topic_id, index);
    for (size_t i = 0; round != NULL && i < round->histories.count; i++)
        if (round->histories.at[i].index == index && uuid_equal(&round->histories.at[i].topic->id, topic_id))
            *ret = &round->histories.at[i];
    if (round == NULL)
        recover_report(recover, RECOVER_BLOCKED, name, NULL, "its round in the bucket cannot be read");
    return round != NULL;
}

static bool download_to_scratch(struct recover *recover, const char *name, struct partition_history *history,
                                bool takes_objects)
{
    struct recover_bucket *bucket = recover->bucket;
    const char *base = getenv("TMPDIR");

    tree_path(base != NULL && base[0] != '\0' ? base : "/tmp", "penstock-recover-XXXXXX", bucket->scratch);
    if (mkdtemp(bucket->scratch) == NULL) {
        cli_error(&recover->cli, "%s: %s", bucket->scratch, strerror(errno));
        bucket->scratch[0] = '\0';
        return false;
    }
    return logs_download(history->bucket, &(struct bucket_histories){.at = history, .count = 1},
                         bucket->scratch, takes_objects) &&
           data_dir_open(&recover->cli, bucket->scratch, DATA_READ_LIVE, &bucket->downloaded) &&
           (!history->log.has_copy || recover_check(recover,
                                                    data_dir_set_offset(&bucket->downloaded, DATA_CLEANED,
                                                                        name, history->log.copy.first_dirty),
                                                    bucket->scratch));
}

bool recover_download(struct recover *recover, const char *name, const struct uuid *topic_id, int64_t offset,
                      const struct data_dir **ret)
{
    const struct partition_history *whole = NULL;
    struct partition_history part;

    if (!find_history_of_folder(recover, name, topic_id, &whole))
        return false;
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
    /* A tiered topic may not fit on the disk, so a wholly replaced log begins after its objects. */
    if (download_to_scratch(recover, name, &part,
                            offset >= 0 || !bucket_topic_is_tiered(whole->bucket, whole->topic))) {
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
