#include "broker/log/repair/loss.h"

#include "broker/log/log_internal.h"

#include <errno.h>
#include <stdlib.h>

/* The file may be missing, or kept already because of an earlier gap. */
static enum pst_status keep_damaged_file(const struct log *log, int64_t base_offset)
{
    char *from = segment_file_path(log->path, base_offset, ".log");
    char *to = segment_file_path(log->path, base_offset, DAMAGED_FILE_SUFFIX);
    enum pst_status status = from == NULL || to == NULL ? PST_NOMEM : PST_OK;

    if (status == PST_OK && log->env.files->link(from, to) != 0 && errno != ENOENT && errno != EEXIST)
        status = pst_status_of_errno(errno);
    free(from);
    free(to);
    return status;
}

/* Removes the first damage from `offset` to the end of its segment. Returns PST_EOF if there is none, and
 * PST_AGAIN if the segment had to be rolled first. */
static enum pst_status remove_first_damage(struct log *log, int64_t offset, struct log_gap *ret)
{
    static const _Atomic bool never;
    struct log_repair *repair;
    struct log_damage damage;
    enum pst_status status = log_repair_open(log, offset, &never, &repair);

    if (status != PST_OK)
        return status;
    status = log_repair_check(repair, true, &damage);
    if (status == PST_OK)
        status = PST_EOF;
    else if (status == PST_CORRUPT)
        status = log_repair_prepare(log, repair);
    if (status == PST_OK)
        status = log_repair_find_gap(repair, ret);
    if (status == PST_OK) {
        log_repair_accept_loss(repair);
        status = log_repair_finish(repair);
    }
    if (status == PST_OK)
        status = keep_damaged_file(log, damage.segment_offset);
    if (status == PST_OK)
        status = log_repair_commit(log, repair);
    log_repair_free(repair);
    return status;
}

enum pst_status log_accept_loss(struct log *log, void (*lost)(void *arg, struct log_gap gap), void *arg)
{
    unsigned index = log_segment_index(log, log->start_offset);

    while (index < log->segment_count && log->segments[index]->base_offset < log->end_offset) {
        struct log_gap gap = {0};
        enum pst_status status = remove_first_damage(log, log->segments[index]->base_offset, &gap);

        if (status == PST_EOF) {
            segment_close_files(log->segments[index++]);
        } else if (status == PST_AGAIN) { /* wait for the seal */
            workers_drain(log->env.workers);
            workers_drain(log->env.syncers);
        } else if (status != PST_OK) {
            return status;
        } else if (gap.first < gap.end) {
            lost(arg, gap);
        }
    }
    return PST_OK;
}
