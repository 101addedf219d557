#include "broker/core/log/files/journal_replay.h"

#include "broker/core/log/files/journal_file.h"
#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/segment.h"
#include "broker/core/log/files/ticket_file.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct found_round {
    struct journal_round round;
    unsigned file;
};

struct found_ticket {
    struct ticket_name name;
    char *folder;
};

/* The journal in memory, and the tickets of all folders. */
struct found_journal {
    const char *dir_path;
    char **ret_text;
    bool exists;
    uint8_t *bytes[JOURNAL_FILE_COUNT];
    struct found_round *rounds;
    size_t round_count, round_capacity;
    struct journal_range *ranges; /* sorted by ticket and position */
    size_t range_count, range_capacity;
    struct found_ticket *tickets;
    size_t ticket_count, ticket_capacity;
    const char *listed_folder; /* whose tickets are being added */
    unsigned removed_first;    /* without this file, the other one does not look damaged */
    uint64_t missing_rounds;
};

static enum pst_status explain_replay(const struct found_journal *found, const char *path, const char *verb,
                                      enum pst_status status)
{
    if (status != PST_OK && *found->ret_text == NULL &&
        asprintf(found->ret_text,
                 "%s: cannot be %s for the replay of the journal: %s. The journal may hold acknowledged "
                 "records, so correct the cause and try again",
                 path, verb, pst_status_text(status)) < 0)
        *found->ret_text = NULL;
    return status;
}

/* ---- the rounds ---- */

/* A block that the disk cannot read counts as damage, and the other blocks are still used. */
static void read_journal_blocks(int fd, uint8_t *to, size_t size_bytes)
{
    if (file_read_exactly(fd, to, size_bytes, 0) == PST_OK)
        return;
    for (size_t at = 0; at < size_bytes; at += JOURNAL_BLOCK_BYTES) {
        size_t length = min_size(JOURNAL_BLOCK_BYTES, size_bytes - at);

        if (file_read_exactly(fd, to + at, length, (off_t)at) != PST_OK)
            memset(to + at, 0, length);
    }
}

static enum pst_status add_found_rounds(struct found_journal *found, unsigned file, struct str bytes)
{
    struct found_round next = {.file = file};

    for (size_t end = 0; journal_next_round(bytes, &end, &next.round);) {
        if (!ARRAY_RESERVE(found->rounds, found->round_capacity, found->round_count + 1))
            return PST_NOMEM;
        found->rounds[found->round_count++] = next;
    }
    return PST_OK;
}

static enum pst_status read_journal_file(struct found_journal *found, unsigned file)
{
    char path[PATH_BYTES];
    int fd = open(journal_path_to(path, found->dir_path, file), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    enum pst_status status = PST_NOMEM;
    struct stat info;
    size_t size_bytes;

    if (fd < 0)
        return errno == ENOENT ? PST_OK : explain_replay(found, path, "read", pst_status_of_errno(errno));
    found->exists = true;
    size_bytes = fstat(fd, &info) == 0 ? (size_t)min_i64(info.st_size, JOURNAL_FILE_BYTES_MAX)
                                       : (size_t)JOURNAL_FILE_BYTES_MAX;
    found->bytes[file] = malloc(size_bytes + 1);
    if (found->bytes[file] != NULL) {
        read_journal_blocks(fd, found->bytes[file], size_bytes);
        status = add_found_rounds(found, file, str_of_bytes(found->bytes[file], size_bytes));
    }
    close(fd);
    return explain_replay(found, path, "read", status);
}

/* A record can contain bytes that look like a round, and they show once the round around them is torn or
 * partly overwritten. No record reaches the start of a file, so a round there tells which ones are ours. */
static const struct journal_round *genuine_round(const struct found_journal *found)
{
    for (size_t i = 0; i < found->round_count; i++)
        if (found->rounds[i].round.position == 0)
            return &found->rounds[i].round;
    return &found->rounds[0].round;
}

static enum pst_status check_journal_version(const struct found_journal *found)
{
    uint32_t version = genuine_round(found)->version;

    if (version == JOURNAL_VERSION)
        return PST_OK;
    if (asprintf(found->ret_text,
                 "%s: the journal has version %" PRIu32 ", which this release cannot replay. Start the "
                 "release that wrote it, and stop that cleanly",
                 found->dir_path, version) < 0)
        *found->ret_text = NULL;
    return PST_UNSUPPORTED;
}

/* The newest round names the oldest that is still needed. */
static void count_missing_rounds(struct found_journal *found)
{
    uint64_t run = genuine_round(found)->run, present = 0, needed;
    const struct found_round *newest = NULL;
    bool needs_both_files = false;

    for (const struct found_round *at = found->rounds; at < found->rounds + found->round_count; at++)
        if (at->round.run == run && (newest == NULL || at->round.number > newest->round.number))
            newest = at;
    if (newest == NULL)
        return;
    for (const struct found_round *at = found->rounds; at < found->rounds + found->round_count; at++) {
        bool is_needed = at->round.run == run && at->round.number >= newest->round.oldest;

        present += is_needed;
        needs_both_files |= is_needed && at->file != newest->file;
    }
    needed = newest->round.number - newest->round.oldest + 1;
    found->missing_rounds = needed > present ? needed - present : 0;
    found->removed_first = needs_both_files ? newest->file : 1 - newest->file;
}

static int by_ticket_and_position(const void *a, const void *b)
{
    const struct journal_range *left = a, *right = b;
    int order = memcmp(&left->ticket, &right->ticket, sizeof left->ticket);

    return order != 0 ? order : (left->position > right->position) - (left->position < right->position);
}

static enum pst_status sort_found_ranges(struct found_journal *found)
{
    for (size_t i = 0; i < found->round_count; i++) {
        struct str ranges = found->rounds[i].round.ranges;

        for (struct journal_range range; journal_next_range(&ranges, &range);) {
            if (!ARRAY_RESERVE(found->ranges, found->range_capacity, found->range_count + 1))
                return PST_NOMEM;
            found->ranges[found->range_count++] = range;
        }
    }
    if (found->range_count > 0)
        qsort(found->ranges, found->range_count, sizeof *found->ranges, by_ticket_and_position);
    return PST_OK;
}

/* ---- the tickets ---- */

static enum pst_status add_found_ticket(void *arg, const char *name)
{
    struct found_journal *found = arg;
    struct found_ticket ticket;

    if (!ticket_name_parse(name, &ticket.name))
        return PST_OK;
    if (!ARRAY_RESERVE(found->tickets, found->ticket_capacity, found->ticket_count + 1) ||
        (ticket.folder = strdup(found->listed_folder)) == NULL)
        return PST_NOMEM;
    found->tickets[found->ticket_count++] = ticket;
    return PST_OK;
}

/* Deleted and stray partitions count too, because an operator may bring them back. Only a live partition has
 * to be readable, unlike lost+found. */
static enum pst_status add_tickets_of_folder(void *arg, const char *name)
{
    struct found_journal *found = arg;
    const char *dash = strrchr(name, '-');
    enum pst_status status;
    char path[PATH_BYTES];
    struct stat info;

    if (dash == NULL || (stat(path_join(path, found->dir_path, name), &info) == 0 && !S_ISDIR(info.st_mode)))
        return PST_OK;
    found->listed_folder = name;
    status = folder_each(path, add_found_ticket, found);
    if (status == PST_NOT_FOUND || (status == PST_DENIED && !isdigit((unsigned char)dash[1])))
        return PST_OK;
    return explain_replay(found, path, "listed", status);
}

static enum pst_status find_journal(struct found_journal *found, struct journal_findings *ret)
{
    enum pst_status status = PST_OK;

    *ret = (struct journal_findings){0};
    *found->ret_text = NULL;
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT && status == PST_OK; i++)
        status = read_journal_file(found, i);
    if (status != PST_OK || found->round_count == 0)
        return status;
    status = check_journal_version(found);
    if (status != PST_OK)
        return status;
    count_missing_rounds(found);
    status = sort_found_ranges(found);
    if (status == PST_OK)
        status = folder_each(found->dir_path, add_tickets_of_folder, found);
    ret->is_damaged = found->missing_rounds > 0 && found->ticket_count > 0;
    return explain_replay(found, found->dir_path, "listed", status);
}

static void free_found_journal(struct found_journal *found)
{
    for (size_t i = 0; i < found->ticket_count; i++)
        free(found->tickets[i].folder);
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        free(found->bytes[i]);
    free(found->tickets);
    free(found->ranges);
    free(found->rounds);
}

/* ---- the segments ---- */

/* The ranges of one ticket, and their segment. */
struct replayed_segment {
    const struct journal_range *ranges;
    size_t count;
    char path[PATH_BYTES];
};

/* Returns false if the journal has nothing for the ticket, or its segment has been deleted. */
static bool find_replayed_segment(const struct found_journal *found, const struct found_ticket *ticket,
                                  struct replayed_segment *ret, struct journal_findings *findings)
{
    const struct journal_range first = {.ticket = ticket->name.id};
    size_t low = 0, high = found->range_count;
    char folder[PATH_BYTES];

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (by_ticket_and_position(&found->ranges[middle], &first) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    while (high < found->range_count && uuid_equal(&found->ranges[high].ticket, &ticket->name.id))
        high++;
    segment_path_to(ret->path, path_join(folder, found->dir_path, ticket->folder), ticket->name.base_offset,
                    ".log");
    if (low == high || (access(ret->path, F_OK) != 0 && errno == ENOENT))
        return false;
    ret->ranges = &found->ranges[low];
    ret->count = high - low;
    findings->segment_count++;
    for (size_t i = low; i < high; i++)
        findings->size_bytes += (int64_t)found->ranges[i].bytes.length;
    return true;
}

/* Writes even the bytes that look equal, because the page cache can hold what a failed writeback has lost. */
static enum pst_status write_replayed_segment(const struct file_ops *files,
                                              const struct replayed_segment *segment, bool syncs)
{
    int fd = files->open(segment->path, O_WRONLY, 0);
    enum pst_status status = PST_OK;

    if (fd < 0)
        return pst_status_of_errno(errno);
    for (const struct journal_range *range = segment->ranges;
         range < segment->ranges + segment->count && status == PST_OK; range++)
        status = file_write_all(files, fd, range->bytes.at, range->bytes.length, range->position);
    if (status == PST_OK && syncs && files->fdatasync(fd) != 0)
        status = PST_IO;
    files->close(fd);
    return status;
}

static enum pst_status write_replayed_segments(const struct found_journal *found,
                                               const struct file_ops *files, bool syncs,
                                               struct journal_findings *findings)
{
    struct replayed_segment segment;
    enum pst_status status = PST_OK;

    findings->segment_count = 0;
    findings->size_bytes = 0;
    for (size_t i = 0; i < found->ticket_count && status == PST_OK; i++)
        if (find_replayed_segment(found, &found->tickets[i], &segment, findings))
            status = explain_replay(found, segment.path, "written",
                                    write_replayed_segment(files, &segment, syncs));
    return status;
}

/* What the replay changes. */
struct replay_target {
    const struct file_ops *files;
    sync_all_fn *sync_all; /* may be NULL */
    int dir_fd;
    struct loss_list *losses;
    int64_t now_ms;
};

/* If the sync of the whole file system fails, the error may be another file's. Each segment then
 * finds out. */
static enum pst_status restore_segments(const struct found_journal *found, const struct replay_target *target,
                                        struct journal_findings *findings)
{
    if (target->sync_all != NULL && found->ticket_count > SINGLE_SYNCS_MAX) {
        enum pst_status status = write_replayed_segments(found, target->files, false, findings);

        if (status != PST_OK || target->sync_all(target->dir_fd) == 0)
            return status;
    }
    return write_replayed_segments(found, target->files, true, findings);
}

/* The journal is the only evidence, so it stays until the list of losses has the entry. */
static enum pst_status report_journal_damage(const struct found_journal *found,
                                             const struct replay_target *target)
{
    struct loss loss = {
        .time_ms = target->now_ms, .cause = LOSS_JOURNAL_DAMAGED, .first_offset = -1, .end_offset = -1};
    char path[PATH_BYTES];

    LOG_ERROR("journal.damaged",
              "dir=%s missing_rounds=%" PRIu64 " effect=\"records that were acknowledged shortly before the "
              "crash may be lost\" help=\"see the guide lost-records.md\"",
              found->dir_path, found->missing_rounds);
    loss_list_add(target->losses, &loss);
    return explain_replay(found, path_join(path, found->dir_path, LOSS_LIST_FILE), "written",
                          loss_list_save(target->losses));
}

static enum pst_status remove_found_journal(const struct found_journal *found, const struct file_ops *files)
{
    enum pst_status status = PST_OK;
    char path[PATH_BYTES];

    for (unsigned i = 0; i < JOURNAL_FILE_COUNT && status == PST_OK; i++) {
        status = file_unlink(files, journal_path_to(path, found->dir_path, found->removed_first ^ i));
        if (status == PST_OK)
            status = file_sync_dir(files, found->dir_path);
    }
    return explain_replay(found, path, "removed", status);
}

static enum pst_status replay_into(const char *dir_path, const struct replay_target *target,
                                   struct journal_findings *ret, char **ret_text)
{
    struct found_journal found = {.dir_path = dir_path, .ret_text = ret_text};
    enum pst_status status = find_journal(&found, ret);

    if (status == PST_OK)
        status = restore_segments(&found, target, ret);
    if (status == PST_OK && ret->is_damaged)
        status = report_journal_damage(&found, target);
    if (status == PST_OK && found.exists)
        status = remove_found_journal(&found, target->files);
    if (status == PST_OK && ret->segment_count > 0)
        LOG_INFO("journal.replayed", "dir=%s segments=%u bytes=%" PRId64, found.dir_path, ret->segment_count,
                 ret->size_bytes);
    free_found_journal(&found);
    return status;
}

enum pst_status journal_replay(struct log_dir *dir, sync_all_fn *sync, int64_t now_ms,
                               struct journal_findings *ret, char **ret_text)
{
    const struct replay_target target = {log_dir_files(dir), sync, log_dir_descriptor(dir),
                                         log_dir_losses(dir), now_ms};

    return replay_into(log_dir_path(dir), &target, ret, ret_text);
}

enum pst_status journal_replay_path(const char *dir_path, int64_t now_ms, struct journal_findings *ret,
                                    char **ret_text)
{
    const struct replay_target target = {
        .files = &posix_files, .losses = loss_list_load(&posix_files, dir_path, now_ms), .now_ms = now_ms};
    enum pst_status status = PST_NOMEM;

    *ret_text = NULL;
    if (target.losses != NULL)
        status = replay_into(dir_path, &target, ret, ret_text);
    loss_list_free(target.losses);
    return status;
}

static bool segment_has_range(int fd, const struct journal_range *range)
{
    uint8_t block[JOURNAL_BLOCK_BYTES];

    for (size_t at = 0; at < range->bytes.length; at += sizeof block) {
        size_t length = min_size(sizeof block, range->bytes.length - at);

        if (file_read_exactly(fd, block, length, range->position + (int64_t)at) != PST_OK ||
            memcmp(block, range->bytes.at + at, length) != 0)
            return false;
    }
    return true;
}

/* Returns -1 if the segment has all ranges. One that cannot be opened has another fault than a missing
 * replay, which its reader reports. */
static int64_t first_lacking_position(const struct replayed_segment *segment)
{
    int fd = open(segment->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    size_t equal = 0;

    if (fd < 0)
        return -1;
    while (equal < segment->count && segment_has_range(fd, &segment->ranges[equal]))
        equal++;
    close(fd);
    return equal < segment->count ? segment->ranges[equal].position : -1;
}

enum pst_status journal_compare(const char *dir_path, journal_difference_fn *differs, void *arg,
                                struct journal_findings *ret, char **ret_text)
{
    struct found_journal found = {.dir_path = dir_path, .ret_text = ret_text};
    enum pst_status status = find_journal(&found, ret);
    struct replayed_segment segment;

    for (size_t i = 0; i < found.ticket_count && status == PST_OK; i++) {
        const struct found_ticket *ticket = &found.tickets[i];
        int64_t position =
            find_replayed_segment(&found, ticket, &segment, ret) ? first_lacking_position(&segment) : -1;

        if (position >= 0)
            status = differs(arg, ticket->folder, ticket->name.base_offset, position);
    }
    free_found_journal(&found);
    return status;
}
