/* The input and the output of a redrive. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_REDRIVE_TYPES_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_REDRIVE_TYPES_H

#include "common/arena.h"
#include "common/codec/compress.h"
#include "common/os/clock.h"
#include "common/uuid.h"
#include "protocol/error_codes.h"
#include "protocol/ops/redrive/dead_letter.h"
#include "protocol/ops/sender.h"

#define REDRIVE_RATE_MAX 1000000

/* What to do with an interrupted batch if its topic no longer shows whether it has arrived. */
enum redrive_doubt { REDRIVE_DOUBT_STOP, REDRIVE_DOUBT_SEND, REDRIVE_DOUBT_SKIP };

#define REDRIVE_CHOSEN_MAX    1000
#define LETTER_POSITION_BYTES 32

/* Where a dead letter is in its topic. Users write it as PARTITION:OFFSET. */
struct letter_position {
    int32_t partition;
    int64_t offset;
};

/* The dead letters that a run may deal with. A run that gets a plan leaves all later ones alone, such as
 * those of records that have failed again. It fails before its first step if the topic or the progress has
 * gone back. */
struct redrive_plan {
    struct uuid topic_id; /* of the dead letter topic */
    int32_t partition_count;
    struct planned_range {
        int64_t end;      /* exclusive */
        int64_t progress; /* how far earlier runs had come; 0 if that was not read */
    } * partitions;
    /* A dry run with a filter sums up here which dead letters it has left out. A run that gets the plan fails
     * before its first step if it would leave out other ones. 0: that is not checked. */
    int64_t left_out;
};

struct letter_filter;

/* The strings, the positions, the filter and the plan are borrowed. */
struct redrive_options {
    struct str dead_letter_topic;
    struct str topic;
    struct str share_group;    /* null: the dead letters of all groups */
    struct str progress_group; /* null: the default */
    int64_t count_max;         /* of records to send; 0: no limit */
    int64_t rate;              /* records per second; 0: no limit */
    int64_t duration_ms;       /* no batch but the first begins later; 0: no limit */
    enum redrive_doubt doubt;
    enum compress_codec codec;
    int compress_level;
    bool has_codec; /* false: a batch gets the codec that its first record had */
    bool skips_missing;
    const struct letter_position *chosen; /* sorted by letter_positions_sort; without `share_group` */
    size_t chosen_count;                  /* 0: all dead letters */
    struct letter_filter *filter;         /* NULL: all dead letters; without `chosen` */
    const struct letter_position *after;  /* a dry run begins after this one; may be NULL */
    const struct redrive_plan *plan;      /* NULL: the run makes its own */
    bool discards;                        /* the dead letters are dealt with, but not sent */
    bool is_dry_run;                      /* changes nothing, and goes on after a missing original */
    bool only_lists;                      /* the dry run does not check that the progress could be stored */
};

enum redrive_state {
    REDRIVE_READY,
    REDRIVE_DUPLICATE, /* another dead letter of the same record is sent, or was sent */
    REDRIVE_MISSING,   /* there is neither a copy nor an original */
};

/* A dead letter that a run has come to. */
struct redrive_item {
    int32_t partition; /* this and the next two describe it in the dead letter topic */
    int64_t offset;
    int64_t time_ms;
    struct dead_letter origin;
    enum redrive_state state;
    const struct record *record; /* the copy or the original; NULL unless the state is REDRIVE_READY */
    const struct record_batch_info *batch; /* of that record */
};

/* The program in which a redrive runs. The functions may block. */
struct redrive_host {
    const struct clock *clock;
    struct request_sender *sender;
    struct arena *arena; /* for the plan in the result; NULL if that is not needed */
    /* Gets the items of a dry run, which are valid during the call. Returns false for the first one that it
     * does not want, which ends the run. May be NULL. */
    bool (*show)(void *arg, const struct redrive_item *item);
    void *arg;
};

/* The option that gets a user past a failure. The command line and the JSON API spell them differently. */
enum redrive_remedy {
    REMEDY_NONE,
    REMEDY_SKIP_MISSING,
    REMEDY_DOUBT,
    REMEDY_SHARE_GROUP,
    REMEDY_NEW_PLAN,
    REMEDY_COUNT
};

struct redrive_result {
    int64_t sent; /* a discard may have to send the batch of an interrupted redrive */
    int64_t discarded;
    int64_t skipped; /* duplicates, missing originals, and records of other topics or groups */
    int64_t missing;
    int64_t unmatched; /* by the filter; they stay */
    int64_t untested;  /* the filter cannot decide on them; they stay too */
    struct letter_position first_untested;
    bool has_more;            /* a limit or the host has ended the run early */
    struct redrive_plan plan; /* that of a dry run has exactly what the run has counted */

    /* after a failure */
    enum kafka_error error; /* of a request; none if the state of a topic or group is in the way */
    enum redrive_remedy remedy;
    char problem[900];
};

#endif
