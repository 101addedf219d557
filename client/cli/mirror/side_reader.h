/* Reads the batches of one partition as they are stored, with markers and aborted records.
 *
 * Thread: the command's; the functions block. The struct must not move. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_SIDE_READER_H
#define PENSTOCK_CLIENT_CLI_MIRROR_SIDE_READER_H

#include "client/cli/mirror/comparison.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/ops/blocking_client.h"

struct side_reader {
    /* in; all other fields begin as zero */
    struct pst_client *client; /* with isolation.level=read_uncommitted */
    const char *topic;
    int32_t partition;
    int32_t leader; /* a hint; -1 if it is not known */

    /* out */
    int64_t start;             /* the log start offset */
    int64_t end;               /* the high watermark */
    struct stored_batch batch; /* valid until the next call */
    struct pst_error error;    /* after a failure */

    /* private */
    struct cli_sender sender;
    struct blocking_client requests;
    struct routed_topic route; /* without `leaders` until the first fetch */
    struct str rest;           /* of the response, from `batch` on */
};

enum batch_read {
    BATCH_FOUND,
    BATCH_NONE,    /* no batch begins below the limit */
    BATCH_DELETED, /* `start` has risen above the offset */
    BATCH_FAILED,
};

/* Sets `start` and `end`. */
MUST_CHECK bool side_reader_find_bounds(struct side_reader *reader);
/* Finds the first batch that reaches `offset`, which must never go down. `limit` is at most `end`. */
MUST_CHECK enum batch_read side_reader_seek(struct side_reader *reader, int64_t offset, int64_t limit);
void side_reader_close(struct side_reader *reader);

#endif
