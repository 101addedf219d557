/* Shared by the files of `penstock consume`.  Main thread.  Unless a comment says otherwise, a function
 * returns false or NULL after printing an error, and an int is an exit status. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_H
#define PENSTOCK_CLIENT_CLI_CONSUME_H

#include "client/cli/core/cli.h"
#include "client/cli/core/output_tracker.h"
#include "client/cli/records/deserializers.h"
#include "client/cli/records/printer.h"

#define CONSUME_POLL_MS 200

/* A topic or a pattern from the command line. */
struct consumed_name {
    const char *text;
    struct regex *pattern; /* NULL for a topic */
    bool is_missing;       /* and the user knows it */
};

/* A partition that is read, or was.  It lives until the command ends. */
struct consumed_partition {
    int32_t partition;
    bool assigned, ended;
    bool existed; /* when the command started */
    int64_t stop; /* first offset not to print; INT64_MAX: no limit */

    /* only if the command commits */
    int64_t first;       /* the first offset that was printed since the reading last started anew; -1: none */
    int64_t next;        /* the offset after the last record that was written since then; -1: none */
    uint32_t last_stamp; /* the low bits of that record's timestamp */
    bool needs_mark;     /* the library has not been told of `next` */
    bool resumes;        /* it was revoked, and may not be committed up to `next`; see consume_skip_printed */
    int64_t resumed_at;  /* the first offset that was polled since; -1: none */
    /* The highest `next` of the earlier readings; -1: none, or the log has changed since.  The commit of
     * their records may have failed, so the command succeeds only if the group gets this far. */
    int64_t earlier_next;

    /* only with --exec */
    int64_t job_count; /* the jobs that it has had */
    bool is_held;      /* paused, because a job is far behind the others */

    char topic[];
};

struct consume {
    struct cli cli;
    struct printer printer;
    struct deserializers deserializers;
    struct consumed_name *names;
    const char **texts; /* of the names */
    size_t name_count, name_capacity, text_capacity;
    bool has_pattern;
    struct partition_range {
        int64_t first, last;
    } * ranges; /* of -p; none: all partitions */
    size_t range_count, range_capacity;
    bool names_all_partitions; /* -p -1 */
    const char *group;         /* NULL: none */
    const char *share;         /* the share group; NULL: none */
    bool is_queue;             /* the command is `queues receive` */
    bool has_made_up_group;    /* the user has named no group, and expects no commit */
    const char *ack;           /* NULL: not given */
    const char *where;         /* NULL: not given */
    const char *exec;          /* the command for each record; NULL: none */
    int words_before_exec;     /* how many of cli.argv precede --exec */
    int64_t jobs;              /* how many of them run at a time */
    const char *start;         /* NULL: not given */
    char range_start[32];      /* the START of -o START:END */
    enum { FROM_OFFSET, FROM_BEFORE_END, FROM_TIME } from;
    int64_t from_value; /* an offset (or PST_OFFSET_*), a record count, or milliseconds since 1970 */
    enum { UNTIL_STOPPED, UNTIL_OFFSET, UNTIL_TIME } until;
    int64_t until_value; /* an offset, or milliseconds since 1970 (or PST_TIME_LATEST) */
    int64_t count;       /* 0: no limit */
    int64_t idle_ms;     /* the reading ends after this time without a record; 0: never */
    bool exit_at_end;
    int64_t timeout_ms;  /* the limit for the whole command; 0: none */
    bool commits_unread; /* the user lets it commit records that it has written to a pipe or a socket */

    struct pst_consumer *consumer;
    bool commits;
    bool has_joined;                        /* the group has made an assignment, which may be empty */
    bool has_read;                          /* a poll has returned a record, or the end of a partition */
    bool is_skipping;                       /* the last poll returned only records that were printed before */
    bool is_paused;                         /* all partitions are; see consume_pause */
    bool knows_topics;                      /* the partitions that existed at the start */
    bool began_at_end;                      /* without a group */
    bool has_reached_end;                   /* of -e, -c, a range or idle_ms */
    bool has_failed;                        /* the error has been printed */
    int64_t topic_check_us, spare_check_us; /* when each is due */
    int64_t fetching_since_us;              /* of a share consumer with -e; 0: not yet */
    int64_t started_us;
    int64_t silent_since_us; /* the brokers have not responded since then; 0: they respond */
    size_t partition_total;  /* of the topics, at the last check */
    struct output_tracker tracker;
    struct printed_record {
        int64_t offset;
        uint32_t stamp;                    /* the low bits of its timestamp */
        bool is_passed;                    /* by --where, so it has no output */
    } batch[OUTPUT_TRACKER_RECORDS];       /* the records that `tracker` has noted */
    struct consumed_partition *batch_part; /* theirs; NULL: it was taken away */
    struct consume_filter *filter;         /* NULL without --where */
    struct exec_pool *pool;                /* NULL without --exec */
    struct hashmap *parts;
    size_t assigned_count, ended_count;
    struct cli_progress progress;
    int64_t printed; /* records, or with --exec the commands that were started */
    uint64_t printed_bytes;
};

/* Returns whether only a signal or --timeout ends the command. */
static inline bool consume_is_endless(const struct consume *consume)
{
    return !consume->exit_at_end && consume->until == UNTIL_STOPPED && consume->count == 0 &&
           consume->idle_ms == 0;
}

/* consume.c: the command line. */

/* Runs the command if `code`, the result of parsing its flags, is CLI_OK.  Frees all that `consume` owns.
 * If a signal has cut short an export that commits nothing, the process dies from that signal, except
 * that a stand-in for Kafka's tool gets 128 plus the signal as its status. */
int consume_run_and_free(struct consume *consume, int code);
/* Adds a topic, or a pattern that starts with ^.  `text` is borrowed. */
bool consume_add_name(struct consume *consume, const char *text);
bool consume_add_range(struct consume *consume, int64_t first, int64_t last);
/* Call if the command commits or acknowledges.  Refuses to do so into a pipe or a socket, unless the user has
 * given -c or has asked for it. */
int consume_check_output(const struct consume *consume);
/* Returns whether a signal, a failure or --timeout ends the command.  The last is a failure too, unless the
 * command is endless. */
bool consume_must_stop(struct consume *consume);
/* Notes the result of a request that the command repeats.  With -e or an end in -o, brokers that stay away
 * are a failure. */
void consume_note_response(struct consume *consume, pst_err_t code, const struct pst_error *error);

/* consume_preview.c: --dry-run. */

/* Prints how many records wait for the group, without joining it.  The client must be connected. */
int consume_preview(const struct consume *consume);

/* consume_read.c: polling and printing. */

int consume_read(struct consume *consume);
/* Appends the record to the output.  Fails if the command would finish a record for which the registry has
 * not supplied the schema. */
bool consume_print(struct consume *consume, const struct pst_message *record);
/* Polls once, and prints up to `room` records or starts their commands. */
bool consume_poll(struct consume *consume, int64_t timeout_ms, size_t room);
/* Returns whether a signal has come, or the command has read all that it should.  Sets has_reached_end. */
bool consume_is_done(struct consume *consume);

/* consume_where.c: --where. */

enum consume_verdict {
    CONSUME_TAKES,
    CONSUME_PASSES, /* the record counts as read */
    CONSUME_STOPS,  /* the record cannot be tested, and must not be committed; has_failed is set */
};

/* Call after deserializers_open, and before deserializers_require. */
int consume_where_open(struct consume *consume);
/* Takes every record without --where.  May wait for the registry. */
enum consume_verdict consume_where_test(struct consume *consume, const struct pst_message *message);
void consume_where_show_progress(struct consume *consume);
/* Call before deserializers_close.  Fails if a record was left out because it could not be tested. */
bool consume_where_close(struct consume *consume);

/* consume_topics.c: the topics and their partitions. */

/* Finds or adds the partition. */
struct consumed_partition *consume_part(struct consume *consume, const char *topic, int32_t partition);
void consume_set_part(struct consume *consume, struct consumed_partition *part, bool assigned, bool ended);
/* Iterates from *cursor = 0.  Returns NULL at the end. */
struct consumed_partition *consume_next_part(const struct consume *consume, size_t *cursor);
/* Returns whether the command line names the topic. */
bool consume_wants_topic(const struct consume *consume, const char *topic, bool internal);
/* Reports missing topics.  Without a group, it also assigns the partitions that are not read yet.  Sets
 * topic_check_us to the time of the next call. */
bool consume_check_topics(struct consume *consume);

/* consume_start.c: where a consumer without a group starts and stops. */

/* Takes the value of -o. */
bool consume_take_offset(void *arg, const char *value);
int consume_read_start(struct consume *consume);
/* Starts to read these partitions.  -o replaces their offsets, unless they were created after the command
 * started. */
bool consume_assign(struct consume *consume, struct pst_assignment *partitions, size_t count, bool are_new);

/* consume_group.c: membership. */

int consume_configure_group(struct consume *consume);
bool consume_subscribe(struct consume *consume);
/* Pauses or resumes all partitions of a member, also those that it gets later.  A paused member can poll, and
 * so takes part in rebalances and stays in its group while it has no room for records. */
void consume_pause(struct consume *consume, bool is_paused);
/* Applies a change of is_held. */
void consume_pause_part(const struct consume *consume, const struct consumed_partition *part);
/* Returns true, and says so, if the group has given every partition to other members. */
bool consume_is_spare(struct consume *consume);
/* Commits and leaves the group.  Fails unless every printed record is committed. */
bool consume_close(struct consume *consume);

/* consume_delivery.c: which printed records are committed. */

/* Remembers the record that was just printed, or that --where has skipped. */
void consume_track(struct consume *consume, struct consumed_partition *part,
                   const struct pst_message *message, bool is_passed);
/* The reading of the partition starts anew, so its earlier output must not be committed any more.  That
 * output still counts in consume_close. */
void consume_forget_printed(struct consumed_partition *part);
/* Call after each write. */
void consume_note_written(struct consume *consume);
/* Forgets the printed records of which no byte is written yet. */
void consume_drop_unwritten(struct consume *consume);
/* Call when batch_part is taken away.  Drops the unwritten records, which the new owner prints.  A record
 * that is partly written will be finished, and counts as delivered. */
void consume_end_batch(struct consume *consume);
/* Syncs the output, and then lets the library commit the written records.  A failure sets tracker.failed. */
void consume_mark_delivered(struct consume *consume);
/* If the commit before a rebalance fails, a partition that comes back would repeat its last records.  Returns
 * how many of these polled records to leave out.  `count` is 0 at the partition's end.  Sets is_skipping if
 * the caller must ignore the whole poll. */
size_t consume_skip_printed(struct consume *consume, struct consumed_partition *part,
                            const struct pst_message *messages, size_t count);

/* consume_share.c: the whole command for --share. */

int consume_share(struct consume *consume);
/* Returns true if the group has finished every record of the topics. */
bool consume_is_share_group_done(struct consume *consume, const struct pst_share_consumer *consumer);
/* Reports the error of a poll, and returns whether the command goes on. */
bool consume_outlasts_share_error(const struct consume *consume, const struct pst_error *error);

/* consume_exec.c: --exec, which takes the place of printing. */

/* Checks the flags, and with --exec creates `pool`.  The printer must be open. */
int consume_exec_open(struct consume *consume);
/* Returns how many more commands may start now. */
size_t consume_exec_free_slots(struct consume *consume);
/* Starts waiting jobs in the free slots. */
void consume_exec_start_jobs(struct consume *consume);

/* consume_exec_group.c and consume_exec_share.c */

/* These two return when the command has to end, and no other command runs any more. */
int consume_exec_group(struct consume *consume);
int consume_exec_share(struct consume *consume, struct pst_share_consumer *consumer);
/* Takes a record that consume_exec_group has polled. */
void consume_exec_record(struct consume *consume, struct consumed_partition *part,
                         const struct pst_message *record);
/* Waits for the commands of the partitions that are no longer `assigned`, so that their new owner does not
 * run them again. */
void consume_exec_await_revoked(struct consume *consume);

#endif
