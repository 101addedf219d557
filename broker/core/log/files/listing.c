#include "broker/core/log/files/listing.h"

#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/segment.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/str.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Sorts by base offset, and a segment before the entries for its indexes. */
static int by_offset(const void *a, const void *b)
{
    const struct listed_segment *left = a;
    const struct listed_segment *right = b;

    if (left->base_offset != right->base_offset)
        return left->base_offset < right->base_offset ? -1 : 1;
    return right->lacks_index - left->lacks_index;
}

const char *listing_unfinished_ending(const char *name)
{
    static const char *const endings[] = {DELETED_FILE_SUFFIX, CLEANED_FILE_SUFFIX, SWAP_FILE_SUFFIX, ".tmp"};
    size_t length = strlen(name);

    if (strcmp(name, MANIFEST_FILE) == 0 || strcmp(name, SUMMARY_FILE) == 0 ||
        strcmp(name, UNKNOWN_END_FILE) == 0)
        return "";
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        size_t ending_length = strlen(endings[i]);

        if (length > ending_length && strcmp(name + length - ending_length, endings[i]) == 0)
            return endings[i];
    }
    return "";
}

static enum pst_status note_name(struct segment_listing *listing, size_t *capacity, int dir_fd,
                                 const char *name)
{
    struct listed_segment entry = {0};
    const char *suffix = segment_name_parse(name, &entry.base_offset);
    struct stat info;

    listing->left_over |= listing_unfinished_ending(name)[0] != '\0';
    listing->has_remote_checkpoint |= strcmp(name, REMOTE_CHECKPOINT_FILE) == 0;
    listing->has_cleaned_offset |= strcmp(name, CLEANED_OFFSET_FILE) == 0;
    listing->has_unknown_end |= strcmp(name, UNKNOWN_END_FILE) == 0;
    if (strcmp(suffix, ".snapshot") == 0) {
        listing->has_snapshots = true;
        listing->last_snapshot_offset = max_i64(listing->last_snapshot_offset, entry.base_offset);
    }
    entry.has_txns = strcmp(suffix, ".txnindex") == 0;
    entry.lacks_index = strcmp(suffix, ".log") == 0; /* until join_indexes has found it */
    if (!entry.has_txns && !entry.lacks_index && strcmp(suffix, ".index") != 0)
        return PST_OK;
    if (entry.lacks_index) {
        if (fstatat(dir_fd, name, &info, 0) != 0)
            return pst_status_of_errno(errno);
        entry.size_bytes = info.st_size;
    }
    if (!ARRAY_RESERVE(listing->segments, *capacity, listing->count + 1))
        return PST_NOMEM;
    listing->segments[listing->count++] = entry;
    return PST_OK;
}

/* Merges the entry for each index into the segment before it. */
static void join_indexes(struct segment_listing *listing)
{
    unsigned kept = 0;

    if (listing->count > 0)
        qsort(listing->segments, listing->count, sizeof *listing->segments, by_offset);
    for (unsigned i = 0; i < listing->count; i++) {
        const struct listed_segment *entry = &listing->segments[i];
        bool has_segment = kept > 0 && listing->segments[kept - 1].base_offset == entry->base_offset;

        if (entry->lacks_index)
            listing->segments[kept++] = *entry;
        else if (has_segment && entry->has_txns)
            listing->segments[kept - 1].has_txns = true;
        else if (has_segment)
            listing->segments[kept - 1].lacks_index = false;
    }
    listing->count = kept;
}

enum pst_status listing_read(const char *dir_path, struct segment_listing *ret)
{
    DIR *dir = opendir(dir_path);
    enum pst_status status = PST_OK;
    const struct dirent *entry;
    size_t capacity = 0;

    *ret = (struct segment_listing){0};
    if (dir == NULL)
        return pst_status_of_errno(errno);
    while (status == PST_OK && (entry = readdir(dir)) != NULL)
        status = note_name(ret, &capacity, dirfd(dir), entry->d_name);
    closedir(dir);
    if (status != PST_OK) {
        free(ret->segments);
        ret->segments = NULL;
        return status;
    }
    join_indexes(ret);
    return PST_OK;
}

int64_t listing_bytes_from(const struct segment_listing *listing, int64_t offset)
{
    int64_t bytes = 0;

    for (unsigned i = listing->count; i > 0; i--) {
        bytes += listing->segments[i - 1].size_bytes;
        if (listing->segments[i - 1].base_offset <= offset)
            break;
    }
    return bytes;
}

bool listing_is_blank(const char *dir_path)
{
    struct segment_listing listing;
    bool is_blank;

    if (listing_read(dir_path, &listing) != PST_OK)
        return false;
    is_blank = !listing.has_snapshots && !listing.has_remote_checkpoint &&
               (listing.count == 0 || (listing.count == 1 && listing.segments[0].base_offset == 0 &&
                                       listing.segments[0].size_bytes == 0));
    free(listing.segments);
    return is_blank;
}
