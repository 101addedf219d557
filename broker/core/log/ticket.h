/* A log's ticket, which lets the journal hold the newest bytes of its active segment (JOURNAL.md). It is an
 * empty file in the log's folder (files/ticket_file.h), and one rule keeps the replay from doing harm:
 *
 *     A range is replayed only into the segment whose ticket it carries. While a segment has a ticket, its
 *     file is only appended to, trimmed to its last batch, or removed.
 *
 * Anything else first syncs the segment, removes the ticket and syncs the folder. log_flush does that for a
 * closed segment, and log_flush_and_revoke for the active one.
 *
 * Threads: the ticket changes under sync_lock and state_lock, so either is enough to read it. */
#ifndef PENSTOCK_BROKER_CORE_LOG_TICKET_H
#define PENSTOCK_BROKER_CORE_LOG_TICKET_H

#include "broker/core/log/files/ticket_file.h"

#include <stdbool.h>
#include <stdint.h>

struct log;

enum ticket_state {
    TICKET_NONE,
    TICKET_VALID,   /* its name is durable. After a roll it stays so until the log syncs itself */
    TICKET_REVOKED, /* no round may use it, but a power cut may still leave its file */
};

struct ticket {
    struct ticket_name name;
    _Atomic enum ticket_state state;
    uint32_t serial;       /* changes whenever the ticket does */
    int64_t durable_bytes; /* of the segment: they are synced, or in the journal; state_lock alone */
    /* Monotonic; no lock. The journal had no room, so the log counts as syncing itself until then. */
    _Atomic int64_t refused_until_us;
};

/* The end of a log at one moment, up to which a sync or a round makes it durable. */
struct sync_point {
    int64_t end_offset;
    int32_t size_bytes; /* of the active segment */
    uint32_t serial;    /* of the ticket */
};

/* ---- the caller holds state_lock ---- */

struct sync_point ticket_sync_point(const struct log *log);
/* Whether a round may take the log's newest bytes. */
bool ticket_is_usable(const struct log *log);
/* Records that the log is durable up to the point. Returns false if the ticket has changed since. */
bool ticket_advance(struct log *log, const struct sync_point *point);

/* ---- the caller holds sync_lock; these block ---- */

/* Creates the file of a ticket for the active segment, if the log needs one and the disk has room. Returns
 * false otherwise. The caller then syncs the log and its folder, and calls one of the next two functions. */
bool ticket_create(struct log *log, int64_t base_offset, struct ticket_name *ret);
/* The log has no ticket, and `durable_bytes` of the segment are synced. */
void ticket_adopt(struct log *log, const struct ticket_name *name, int64_t durable_bytes);
void ticket_abandon(struct log *log, const struct ticket_name *name);
/* Durably removes the ticket, if there is one. Its whole segment must be synced. After PST_NOMEM the next
 * sync of the log tries again, and any other failure takes the log offline. */
MUST_CHECK enum pst_status ticket_revoke(struct log *log);

/* ---- the caller does not hold state_lock ---- */

/* Whether a segment below this offset has a ticket. Such a segment must not be replaced or cut. */
bool ticket_is_below(struct log *log, int64_t offset);
/* Whether a closed segment has a ticket. */
bool ticket_is_outdated(struct log *log);
/* Whether the journal serves the log's waiters, so that its segment is seldom synced. */
bool ticket_spares_syncs(const struct log *log);

#endif
