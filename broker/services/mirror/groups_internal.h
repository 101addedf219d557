/* One round of the groups' copy: groups.c runs it, groups_read.c asks the source, groups_limit.c asks the
 * copies, and groups_write.c commits.
 *
 * Thread: that of the rounds. The functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_GROUPS_INTERNAL_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_GROUPS_INTERNAL_H

#include "broker/services/mirror/groups.h"
#include "common/hashmap.h"
#include "common/os/completion.h"

#define GROUPS_PER_BATCH     100 /* share a request to the source, and their commits overlap */
#define GROUPS_PROBLEM_BYTES 320
#define GROUPS_ARENA_BYTES   (256u << 20)

/* What a round leaves for the next one, about one offset of a group. */
struct offset_history {
    struct uuid topic_id; /* of the copy */
    int32_t partition;
    int64_t copy_since_ms; /* as in struct round_copy */
    int64_t source;        /* the source's offset when it was last compared; -1: never */
    int64_t written;       /* for share groups: what the mirror has last set here, or found equal; -1: none */
    /* the source's latest commit with metadata */
    uint32_t commit_crc;
    int64_t commit_read_us; /* on real_clock, when it was first read; 0: there is none */
    int64_t described_end;  /* the source's end after that time; INT64_MAX: not known yet */
};

struct copied_offset {
    struct offset_history history; /* must be first */
    struct str topic;
    struct str metadata;
    int64_t source; /* -1 if an open transaction at the source may change it */
    int64_t wanted; /* `source`, at most the copy's high watermark; -1: it cannot be copied in this round */
    bool is_behind; /* the offset here is not yet the one at which the group has to go on */
    bool metadata_waits; /* it may describe records that the copy lacks */
    bool has_moved;      /* the group keeps an offset of its own */
    bool is_written;     /* in this round */
};

struct copied_group {
    struct str id;
    int32_t source_broker; /* its coordinator; -1 if it was not listed, and is known from an earlier round */
    bool is_share;
    bool has_source_members;
    bool is_read; /* `offsets` has all of its offsets in copies */
    struct copied_offset *offsets;
    size_t count;
};

/* Where the copy of a partition stands, according to its leader. */
struct copy_ends {
    bool is_copying;
    int64_t high_watermark;
    int64_t source_high_watermark;
    int64_t source_asked_us; /* on real_clock; source_high_watermark is no older. -1: never */
};

struct round_copy {
    /* The topic was no copy at this time of the wall clock; 0 if it has been one since the broker's start. */
    int64_t since_ms;
    struct copy_ends positions[]; /* one for each partition in the round's image */
};

struct group_round {
    struct mirror *mirror;
    const struct metadata_image *image;
    struct arena *arena;       /* for the whole round */
    struct arena *batch_arena; /* for one batch of groups */
    struct hashmap *copies;    /* by topic name: a malloc'ed struct round_copy */
    struct copied_group *groups;
    size_t count;
    size_t capacity;
    struct completion *stopped;         /* ends a wait when the broker stops */
    int64_t waited_us;                  /* for the copies */
    bool has_waited_in_vain;            /* so the later batches do not wait */
    char problem[GROUPS_PROBLEM_BYTES]; /* the first failure; empty: none */
};

/* Notes a failure. The round goes on with the other groups. */
void group_round_fail(struct group_round *round, const char *format, ...) PRINTF_LIKE(2, 3);
/* Adds a group to the round, and copies its id. */
void group_round_add(struct group_round *round, struct copied_group group);

/* Adds the groups that the source lists, ordered by their coordinators. */
void list_source_groups(struct group_round *round);
/* Returns true if the source is known to list all groups to the mirror's user. */
bool source_lists_all_groups(struct group_round *round);
/* Reads the offsets of the first groups into the batch's arena. Returns how many it has tried, at least 1. */
size_t read_source_offsets(struct group_round *round, struct copied_group *groups, size_t count);

/* Asks the leaders where the round's copies stand. */
void find_copy_positions(struct group_round *round);
/* Sets `wanted`, is_behind and metadata_waits of each offset, whose history must be recalled. */
void limit_copied_offsets(struct group_round *round, struct copied_group *groups, size_t count);

/* Commits what has to change here. Updates the history of each offset, unless its group fails. */
void write_copied_offsets(struct group_round *round, struct copied_group *groups, size_t count);

#endif
