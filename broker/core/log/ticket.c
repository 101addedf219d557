/* A ticket is valid from ticket_adopt until ticket_revoke begins, and revoked until that has succeeded. */
#include "broker/core/log/ticket.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "common/minmax.h"

#include <fcntl.h>

struct sync_point ticket_sync_point(const struct log *log)
{
    return (struct sync_point){log->end_offset, (int32_t)log_active(log)->size_bytes, log->ticket.serial};
}

bool ticket_is_usable(const struct log *log)
{
    return log->ticket.state == TICKET_VALID &&
           log->ticket.name.base_offset == log_active(log)->base_offset &&
           log_flush_messages(&log->config) == 1;
}

bool ticket_advance(struct log *log, const struct sync_point *point)
{
    if (log->ticket.serial != point->serial)
        return false;
    log->ticket.durable_bytes = max_i64(log->ticket.durable_bytes, point->size_bytes);
    return true;
}

/* A log that is being paused or truncated is about to give its ticket up. */
static bool needs_ticket(struct log *log)
{
    bool needs;

    if (log_dir_journal(log->dir) == NULL || log_dir_needs_cleanup(log->dir) || !log_may(log, LOG_REPLICATE))
        return false;
    pthread_mutex_lock(&log->state_lock);
    needs = log_flush_messages(&log->config) == 1 && !ticket_is_usable(log);
    pthread_mutex_unlock(&log->state_lock);
    return needs;
}

bool ticket_create(struct log *log, int64_t base_offset, struct ticket_name *ret)
{
    char path[PATH_BYTES];
    int fd;

    if ((log->ticket.state == TICKET_VALID && log->ticket.name.base_offset == base_offset) ||
        !needs_ticket(log))
        return false;
    *ret = (struct ticket_name){uuid_random(), base_offset};
    fd = log->env.files->open(ticket_path_to(path, log->path, ret), O_WRONLY | O_CREAT | O_EXCL, 0644);
    if (fd < 0)
        return false;
    log->env.files->close(fd);
    return true;
}

/* No range carries this ticket, so it does no harm if the file stays. */
void ticket_abandon(struct log *log, const struct ticket_name *name)
{
    char path[PATH_BYTES];

    file_unlink(log->env.files, ticket_path_to(path, log->path, name));
}

/* If the log has rolled meanwhile, a compaction may already have found the segment without a ticket. */
void ticket_adopt(struct log *log, const struct ticket_name *name, int64_t durable_bytes)
{
    bool is_active;

    ASSERT(log->ticket.state == TICKET_NONE);
    pthread_mutex_lock(&log->state_lock);
    is_active = name->base_offset == log_active(log)->base_offset;
    if (is_active) {
        log->ticket.name = *name;
        log->ticket.state = TICKET_VALID;
        log->ticket.serial++;
        log->ticket.durable_bytes = durable_bytes;
    }
    pthread_mutex_unlock(&log->state_lock);
    if (!is_active)
        ticket_abandon(log, name);
}

static void end_ticket(struct log *log, enum ticket_state state)
{
    pthread_mutex_lock(&log->state_lock);
    log->ticket.state = state;
    log->ticket.serial++;
    pthread_mutex_unlock(&log->state_lock);
}

enum pst_status ticket_revoke(struct log *log)
{
    char path[PATH_BYTES];
    enum pst_status status;

    if (log->ticket.state == TICKET_NONE)
        return PST_OK;
    end_ticket(log, TICKET_REVOKED);
    status = file_unlink(log->env.files, ticket_path_to(path, log->path, &log->ticket.name));
    if (status == PST_OK)
        status = file_sync_dir(log->env.files, log->path);
    if (status == PST_NOMEM)
        return status;
    if (status != PST_OK &&
        status != PST_NOT_FOUND) { /* a folder that was removed has taken its ticket along */
        log_fail(log, "removing the journal's ticket", status);
        return PST_OFFLINE;
    }
    end_ticket(log, TICKET_NONE);
    return PST_OK;
}

bool ticket_is_below(struct log *log, int64_t offset)
{
    bool is_below;

    pthread_mutex_lock(&log->state_lock);
    is_below = log->ticket.state != TICKET_NONE && log->ticket.name.base_offset < offset;
    pthread_mutex_unlock(&log->state_lock);
    return is_below;
}

bool ticket_is_outdated(struct log *log)
{
    int64_t active_offset;

    pthread_mutex_lock(&log->state_lock);
    active_offset = log_active(log)->base_offset;
    pthread_mutex_unlock(&log->state_lock);
    return ticket_is_below(log, active_offset);
}

bool ticket_spares_syncs(const struct log *log)
{
    return log->ticket.state != TICKET_NONE &&
           clock_monotonic_us(log->env.clock) >= log->ticket.refused_until_us;
}
