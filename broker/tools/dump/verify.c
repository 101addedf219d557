/* penstock dump --verify: checks that need more than one file, and text files parsed with the broker's own
 * code. */
#include "broker/tools/dump/dump.h"

#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/epoch_cache.h"
#include "broker/core/log/files/meta_properties.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/producer_state.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/remote_checkpoint.h"
#include "broker/tools/file_tree.h"
#include "broker/tools/offline_log.h"
#include "broker/tools/scratch_log.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

FILE *verify_open_segment(const struct dump *dump)
{
    const char *dot = strrchr(dump->path, '.');
    char path[4096];

    if (!dump->verify || dot == NULL ||
        snprintf(path, sizeof path, "%.*s.log", (int)(dot - dump->path), dump->path) >= (int)sizeof path)
        return NULL;
    return fopen(path, "rb");
}

void verify_index_entry(struct dump *dump, FILE *log, int64_t entry_position, int64_t offset,
                        int64_t batch_position)
{
    uint8_t header[RECORD_BATCH_HEADER_BYTES];
    struct record_batch_info info;

    if (log == NULL)
        return;
    if (fseeko(log, batch_position, SEEK_SET) != 0 || fread(header, 1, sizeof header, log) < sizeof header ||
        record_batch_read_header(header, sizeof header, &info) != PST_OK)
        dump_problem(dump, entry_position, "offset %lld: the segment has no batch at byte %lld",
                     (long long)offset, (long long)batch_position);
    else if (info.base_offset > offset) /* an entry holds the last offset of the append at that position */
        dump_problem(dump, entry_position, "offset %lld: the batch at byte %lld begins at offset %lld",
                     (long long)offset, (long long)batch_position, (long long)info.base_offset);
}

/* Returns why the broker could not parse the file, or NULL if it can. */
static const char *fault_of(const char *name, struct str text)
{
    struct offset_checkpoint *checkpoint = NULL;
    struct meta_properties properties;
    struct epoch_cache *epochs;
    struct uuid topic_id;
    const char *reason = "out of memory";
    enum pst_status status = PST_OK;

    if (strcmp(name, PARTITION_METADATA_FILE) == 0) {
        status = partition_metadata_parse(text, &topic_id, &reason);
    } else if (strcmp(name, META_PROPERTIES_FILE) == 0) {
        status = meta_properties_parse(text, &properties, &reason);
    } else if (strcmp(name, EPOCH_CACHE_FILE) == 0) {
        epochs = epoch_cache_new();
        status = epochs == NULL ? PST_NOMEM : epoch_cache_parse(epochs, text, &reason);
        epoch_cache_free(epochs);
    } else if (strcmp(name, REMOTE_CHECKPOINT_FILE) == 0) {
        int64_t start_offset;

        epochs = epoch_cache_new();
        status = epochs == NULL ? PST_NOMEM : remote_checkpoint_parse(text, &start_offset, epochs);
        if (status == PST_CORRUPT)
            reason = "the CRC or the format is wrong";
        epoch_cache_free(epochs);
    } else {
        status = offset_checkpoint_parse(text, &checkpoint, &reason);
        offset_checkpoint_free(checkpoint);
    }
    return status == PST_OK ? NULL : reason;
}

bool verify_text(struct dump *dump, FILE *file)
{
    const char *slash = strrchr(dump->path, '/');
    const char *fault;
    struct buf text;
    uint8_t *to;
    size_t got;

    buf_init(&text, (size_t)1 << 30);
    while ((to = buf_reserve(&text, 65536)) != NULL && (got = fread(to, 1, 65536, file)) > 0)
        text.length += got;
    fault = fault_of(slash == NULL ? dump->path : slash + 1, buf_view(&text));
    if (fault != NULL)
        dump_problem(dump, 0, "%s", fault);
    buf_free(&text);
    return true;
}

/* ---- missing segments ---- */

#define VERIFY_ATTEMPTS 3 /* a running broker may roll or compact while the files are listed */

static void report_absent_segment(struct dump *dump, const char *folder, int64_t offset, int64_t end_offset)
{
    char name[32], path[PATH_MAX];

    snprintf(name, sizeof name, "%020lld.log", (long long)offset);
    dump->path = tree_path(folder, name, path);
    if (end_offset < 0)
        dump_problem(dump, 0, "the last segment is missing");
    else
        dump_problem(
            dump, 0,
            "the segment of offsets %lld to %lld is missing, too short or from another state of the log",
            (long long)offset, (long long)end_offset - 1);
    dump->path = NULL;
}

/* Returns whether a segment is absent. A copy of a running broker may lack the newest one, but then also the
 * snapshot that is written after the roll. */
static bool find_absent_segments(struct dump *dump, struct log *log, const char *folder, bool reports)
{
    int64_t end_offset = log_offsets(log).end;
    bool is_found = log_end_evidence(log)->lacks_last_segment && producer_snapshot_exists(folder, end_offset);

    if (is_found && reports)
        report_absent_segment(dump, folder, end_offset, -1);
    for (int64_t offset = 0; log_find_incomplete(log, &offset, &end_offset); offset++) {
        if (reports)
            report_absent_segment(dump, folder, offset, end_offset);
        is_found = true;
    }
    return is_found;
}

static bool open_verified_dir(struct dump *dump, const char *path, bool reloads)
{
    if (dump->workers == NULL && (dump->workers = scratch_log_start_workers(&dump->cli)) == NULL)
        return false;
    if (!reloads && dump->data_dir.path != NULL && strcmp(dump->data_dir.path, path) == 0)
        return true;
    data_dir_close(&dump->data_dir);
    if (!data_dir_open(&dump->cli, path, DATA_READ_LIVE, &dump->data_dir))
        return false;
    if (dump->verify && dump->data_dir.journal.is_damaged && !reloads) {
        dump->path = dump->data_dir.path;
        dump_problem(dump, 0, "the journal is damaged, so records from just before the crash may be lost");
        dump->path = NULL;
    }
    return true;
}

const struct unreplayed_segment *dump_unreplayed(struct dump *dump, const char *path)
{
    char real[PATH_MAX], parent[PATH_MAX];

    if (realpath(path, real) == NULL ||
        text_file_find(tree_parent(real, parent), META_PROPERTIES_FILE) != PST_OK ||
        !open_verified_dir(dump, parent, false))
        return NULL;
    return data_dir_unreplayed(&dump->data_dir, tree_name(real));
}

void verify_partition(struct dump *dump, const char *path)
{
    char real[PATH_MAX], parent[PATH_MAX];
    bool is_suspect = realpath(path, real) != NULL && data_is_partition(tree_name(real));

    for (int i = 1;
         is_suspect && i <= VERIFY_ATTEMPTS && open_verified_dir(dump, tree_parent(real, parent), i > 1);
         i++) {
        struct scratch_log scratch = {
            .workers = dump->workers, .config = &offline_log_config, .is_replica = dump->data_dir.is_member};

        if (!scratch_log_open(&scratch, &dump->data_dir, tree_name(real)))
            cli_error(&dump->cli, "%s: cannot look for missing segments: %s", path, scratch.reason);
        is_suspect =
            scratch.log != NULL && find_absent_segments(dump, scratch.log, path, i == VERIFY_ATTEMPTS);
        scratch_log_close(&scratch);
    }
}
