/* What the parts of `penstock consume` share. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_H
#define PENSTOCK_CLIENT_CLI_CONSUME_H

#include "client/cli/core/cli.h"
#include "client/cli/core/output_tracker.h"
#include "client/cli/core/printer.h"

/* A partition being read. */
struct part {
    uint64_t id; /* differs from that of an earlier assignment */
    char *topic;
    int32_t partition;
    int64_t next;   /* offset of the next record; -1: not known yet */
    int64_t stop;   /* first offset not wanted; INT64_MAX: all are */
    int64_t unread; /* offset of the first record that was printed and not read; -1: none */
    bool ended;
};

struct consume {
    struct cli cli;
    struct printer printer;
    const char *topic;
    const char *group; /* NULL: none */
    int64_t partition; /* -1: all */
    const char *start; /* NULL: not given */
    enum { FROM_OFFSET, FROM_BEFORE_END, FROM_TIME } from;
    int64_t from_value; /* an offset (or PST_OFFSET_*), records, or milliseconds since 1970 */
    int64_t stop_ms;    /* -1: none */
    int64_t count;      /* 0: no limit */
    bool exit_at_end;
    const char *const *names; /* topics that are read, or a pattern */
    size_t name_count;
    bool missing_told; /* that some of them are not there */
    bool topic_gone;   /* without a group: nothing is fetched any more */
    int64_t silent_us; /* when the last record came, or the topics were last looked for */
    struct pst_consumer *consumer;
    struct pst_assignment *assigned;
    size_t assigned_count;
    struct outlet outlet; /* of a group's member; then the printer's */
    struct part *parts;
    size_t part_count;
    size_t ended_count;
    uint64_t part_ids; /* given so far */
    struct cli_progress progress;
    int64_t printed;
    uint64_t printed_bytes;
};

/* NULL: not read by this consumer. */
struct part *consume_find_part(struct consume *consume, const char *topic, int32_t partition);
bool consume_add_part(struct consume *consume, const char *topic, int32_t partition); /* false: complained */
void consume_remove_part(struct consume *consume, struct part *part);

/* For a member of a group: sets up the client from the command line.  CLI_OK, CLI_USAGE or CLI_FAILED. */
int consume_configure_group(struct consume *consume);
/* False: complained. */
bool consume_subscribe(struct consume *consume);
/* Reports subscribed topics that do not exist: with a misspelt name the member would wait for ever.  False:
 * there is nothing whose end -e could wait for. */
bool consume_look_for_topics(struct consume *consume);
/* Call after each poll; silent: it gave nothing.  After some silent seconds the topics are looked for again,
 * as one of them may have been deleted.  False: as above. */
bool consume_watch_topics(struct consume *consume, bool silent);
/* Records that were printed but not read from the pipe were not processed: keeps the group from committing
 * them. */
void consume_give_back(struct consume *consume);

/* Reads -o for a consumer without a group.  CLI_OK or CLI_USAGE. */
int consume_read_start(struct consume *consume);
/* Finds the partitions of a consumer without a group, and where to read them from and to, as -p and -o say.
 * False: complained. */
bool consume_choose(struct consume *consume);

#endif
