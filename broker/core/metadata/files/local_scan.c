#include "broker/core/metadata/files/local_scan.h"

#include "broker/core/metadata/files/names.h"
#include "broker/core/metadata/image/synced_end.h"
#include "common/minmax.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* What the small files of the folder say about the end of the log. */
struct end_evidence {
    int32_t epoch;                  /* of the last start, by any program; -1: unknown */
    struct segment_position synced; /* the log has reached it */
    bool is_synced_last;            /* the last start has written `synced` */
};

static int64_t source_time_ms(const struct local_source *source)
{
    return source->count > 0 ? source->batches[source->count - 1].time_ms : source->snapshot_ms;
}

static int32_t source_epoch(const struct local_source *source)
{
    return source->count > 0 ? source->batches[source->count - 1].epoch : source->snapshot_id.epoch;
}

static bool position_is_before(struct segment_position a, struct segment_position b)
{
    return a.base < b.base || (a.base == b.base && a.bytes < b.bytes);
}

/* Histories diverge if an old folder is put back, and Kafka or an earlier release continues it. */
static bool have_same_history(struct local_source *trusted, struct local_source *other)
{
    size_t k = 0;

    if (trusted->known_end <= other->snapshot_id.offset && !str_is_null(other->snapshot) &&
        source_time_ms(trusted) > source_time_ms(other))
        return false;
    for (size_t i = 0; i < trusted->count; i++) {
        struct local_batch *ours = &trusted->batches[i], *theirs;

        while (k < other->count && other->batches[k].end_offset <= ours->offset)
            k++;
        if (k == other->count || other->batches[k].offset >= ours->end_offset)
            continue;
        theirs = &other->batches[k];
        if (theirs->offset != ours->offset || theirs->crc != ours->crc)
            return false;
        if (theirs->epoch != ours->epoch) { /* no CRC tells which is right */
            snprintf(trusted->fault, sizeof trusted->fault, "the epoch at offset %lld is damaged",
                     (long long)ours->offset);
            ours->epoch = theirs->epoch = (int32_t)min_i64(ours->epoch, theirs->epoch);
        }
    }
    return true;
}

static enum pst_status add_scan_source(struct local_scan *scan, unsigned index, const char *dir,
                                       const char *cluster_id)
{
    struct local_source *source = &scan->sources[index];
    enum pst_status status = index == LOCAL_COPY || index == LOCAL_BACKUP_COPY
                                 ? local_source_read_copy(dir, cluster_id, source)
                                 : local_source_read_folder(dir, source);

    if (status == PST_OK && source->known_end > LOCAL_OFFSET_MAX)
        status = PST_CORRUPT;
    if (status != PST_OK) {
        snprintf(scan->fault, sizeof scan->fault, "%.199s",
                 source->fault[0] != '\0' ? source->fault : pst_status_text(status));
        return status;
    }
    for (unsigned i = 0; i < index; i++) {
        if (!have_same_history(&scan->sources[i], source))
            local_source_free(source);
    }
    scan->known_end = max_i64(scan->known_end, source->known_end);
    return PST_OK;
}

static struct end_evidence read_end_evidence(struct local_scan *scan, const char *dir)
{
    const struct local_source *log = &scan->sources[LOCAL_FOLDER];
    struct end_evidence evidence = {.epoch = -1, .synced.base = -1};
    char folder[PATH_MAX];
    struct synced_end synced;
    int64_t epoch;

    snprintf(folder, sizeof folder, "%s/" METADATA_DIR_NAME, dir);
    synced = synced_end_load(folder);
    epoch = local_quorum_number(folder, "leaderEpoch");
    if (epoch >= 0 && epoch < INT32_MAX)
        evidence.epoch = (int32_t)epoch;
    scan->epoch = (int32_t)max_i64(max_i64(evidence.epoch, synced.epoch), 0);
    if (synced.segment_base < 0 ||
        (log->snapshot_id.offset > synced.segment_base && log->snapshot_id.epoch >= synced.epoch))
        return evidence;
    /* A later start may have found a shorter segment and appended to it, but has not left it empty. */
    evidence.is_synced_last = synced.epoch >= evidence.epoch;
    if (evidence.is_synced_last || (log->count == 0 && synced.segment_base >= log->snapshot_id.offset))
        evidence.synced =
            (struct segment_position){.base = synced.segment_base, .bytes = synced.segment_bytes};
    return evidence;
}

/* The log and the copy are synced at the same time, so a power cut can leave the last batch in the copy
 * alone. That is no damage, unless a file shows that the log has had the batch. */
static enum pst_status take_unfinished_append(struct local_scan *scan, const struct end_evidence *evidence)
{
    struct local_source *log = &scan->sources[LOCAL_FOLDER];
    const struct local_source *copy = &scan->sources[LOCAL_COPY];

    if (!log->has_tail || log->fault[0] != '\0' || position_is_before(log->tail, evidence->synced) ||
        copy->count == 0 || copy->batches[copy->count - 1].offset != log->tail_offset)
        return PST_OK;
    return local_source_add_unwritten(log, &copy->batches[copy->count - 1]);
}

/* Merges the first source_count sources, and returns whether the result has no gap. */
static bool merge_sources(struct local_scan *scan, unsigned source_count)
{
    size_t next[LOCAL_SOURCE_COUNT] = {0};
    bool is_contiguous = true;

    scan->base = &scan->sources[LOCAL_FOLDER];
    for (unsigned i = 1; i < source_count; i++) {
        if (scan->sources[i].snapshot_id.offset > scan->base->snapshot_id.offset)
            scan->base = &scan->sources[i];
    }
    scan->end_offset = scan->base->snapshot_id.offset;
    scan->epoch = (int32_t)max_i64(scan->epoch, scan->base->snapshot_id.epoch);
    for (scan->count = 0;; scan->count++) {
        const struct local_batch *first = NULL;

        for (unsigned i = 0; i < source_count; i++) {
            const struct local_source *source = &scan->sources[i];

            while (next[i] < source->count && source->batches[next[i]].offset < scan->end_offset)
                next[i]++;
            if (next[i] < source->count && (first == NULL || source->batches[next[i]].offset < first->offset))
                first = &source->batches[next[i]];
        }
        if (first == NULL)
            return is_contiguous;
        is_contiguous &= first->offset == scan->end_offset;
        scan->batches[scan->count] = *first;
        scan->end_offset = first->end_offset;
        scan->epoch = (int32_t)max_i64(scan->epoch, first->epoch);
    }
}

static bool is_end_proven(const struct local_scan *scan, const struct end_evidence *evidence,
                          unsigned source_count)
{
    const struct local_source *log = &scan->sources[LOCAL_FOLDER], *copy = &scan->sources[LOCAL_COPY];
    bool has_synced = false;

    for (unsigned i = 0; i < source_count; i++)
        has_synced |= !position_is_before(scan->sources[i].reached, evidence->synced);
    if (!has_synced || scan->end_offset < scan->known_end || (scan->end_offset == 0 && copy->exists))
        return false;
    if (evidence->is_synced_last || (log->has_tail && log->known_end == scan->end_offset))
        return true;
    if (evidence->epoch < 0) /* a folder that no start has used yet, unless it has lost files */
        return source_count == 1 && !copy->exists;
    /* Kafka and earlier releases do not write the copy, but each of their starts raises the epoch. */
    return copy->has_tail && copy->torn_bytes == 0 && source_epoch(copy) >= evidence->epoch;
}

/* Sets the condition to `if_whole` if these sources have every change. */
static enum pst_status try_sources(struct local_scan *scan, const struct end_evidence *evidence,
                                   unsigned source_count, enum metadata_condition if_whole)
{
    const struct local_source *log = &scan->sources[LOCAL_FOLDER];
    size_t total = 1;
    bool is_contiguous;

    for (unsigned i = 0; i < source_count; i++)
        total += scan->sources[i].count;
    free(scan->batches);
    scan->batches = calloc(total, sizeof *scan->batches);
    if (scan->batches == NULL)
        return PST_NOMEM;
    is_contiguous = merge_sources(scan, source_count);
    scan->is_end_proven = is_end_proven(scan, evidence, source_count);
    scan->condition = is_contiguous && scan->is_end_proven ? if_whole : METADATA_LOST;
    scan->is_shortened = is_contiguous && log->fault[0] == '\0' && log->count > 0 &&
                         log->tail.base == evidence->synced.base && log->file_bytes < evidence->synced.bytes;
    return PST_OK;
}

static void describe_folder_fault(struct local_scan *scan)
{
    const struct local_source *log = &scan->sources[LOCAL_FOLDER];
    long long base = log->has_tail ? log->tail.base : log->snapshot_id.offset;
    int64_t first = log->count > 0 ? log->batches[0].offset : base;
    size_t size = sizeof scan->fault;

    if (!log->exists)
        snprintf(scan->fault, size, "the folder is missing");
    else if (log->fault[0] != '\0')
        snprintf(scan->fault, size, "%.199s", log->fault);
    else if (first > log->snapshot_id.offset)
        snprintf(scan->fault, size, "the snapshot or segment before offset %lld is missing",
                 (long long)first);
    else if (!log->has_tail || log->file_bytes == 0)
        snprintf(scan->fault, size, LOCAL_SEGMENT_FORMAT " is missing or empty", base);
    else if (log->torn_bytes > 0 && !scan->is_shortened)
        snprintf(scan->fault, size, LOCAL_SEGMENT_FORMAT ": damaged at byte %lld", base,
                 (long long)log->tail.bytes);
    else
        snprintf(scan->fault, size, "a segment is shorter than it was");
}

enum pst_status local_scan_run(const char *dir, const char *backup_dir, const char *cluster_id,
                               struct local_scan *ret)
{
    const struct local_source *log = &ret->sources[LOCAL_FOLDER], *copy = &ret->sources[LOCAL_COPY];
    struct end_evidence evidence;
    enum pst_status status;

    *ret = (struct local_scan){.condition = METADATA_LOST};
    status = add_scan_source(ret, LOCAL_FOLDER, dir, cluster_id);
    if (status == PST_OK)
        status = add_scan_source(ret, LOCAL_COPY, dir, cluster_id);
    evidence = read_end_evidence(ret, dir);
    if (status == PST_OK)
        status = take_unfinished_append(ret, &evidence);
    if (status == PST_OK && log->fault[0] == '\0')
        status = try_sources(ret, &evidence, LOCAL_FOLDER + 1, METADATA_INTACT);
    if (backup_dir != NULL && ret->end_offset == 0) /* a directory that has a backup is not new */
        ret->condition = METADATA_LOST;
    if (status == PST_OK && ret->condition == METADATA_LOST)
        status = try_sources(ret, &evidence, LOCAL_COPY + 1,
                             ret->known_end > 0 ? METADATA_REPAIRABLE : METADATA_LOST);
    if (status == PST_OK && ret->condition == METADATA_LOST && backup_dir != NULL) {
        for (unsigned i = LOCAL_BACKUP_FOLDER; i < LOCAL_SOURCE_COUNT && status == PST_OK; i++)
            status = add_scan_source(ret, i, backup_dir, cluster_id);
        if (status == PST_OK)
            status = try_sources(ret, &evidence, LOCAL_SOURCE_COUNT, METADATA_IN_BACKUP);
    }
    if (status != PST_OK)
        return status;
    describe_folder_fault(ret);
    ret->is_copy_current = ret->condition == METADATA_INTACT && log->has_tail && copy->has_tail &&
                           copy->fault[0] == '\0' && copy->torn_bytes == 0 &&
                           copy->tail_offset == ret->end_offset && copy->tail.base == log->tail.base &&
                           copy->tail.bytes == log->tail.bytes;
    return PST_OK;
}

void local_scan_free(struct local_scan *scan)
{
    for (unsigned i = 0; i < LOCAL_SOURCE_COUNT; i++)
        local_source_free(&scan->sources[i]);
    free(scan->batches);
}
