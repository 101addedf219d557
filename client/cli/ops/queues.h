/* Shared by the files of `penstock queues`. The functions return an exit status. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_OPS_QUEUES_H
#define PENSTOCK_CLIENT_CLI_OPS_QUEUES_H

#include "client/cli/core/header_flag.h"
#include "client/cli/ops/cli_sender.h"
#include "client/cli/records/deserializers.h"
#include "client/cli/records/printer.h"
#include "protocol/ops/queue/queue.h"

struct queues_command {
    struct cli cli;
    const char *rules[QUEUE_RULE_COUNT]; /* as typed; NULL: not given */
    bool is_ordered, is_unordered;
    const char *id, *idempotency_key, *key, *ack, *exec, *doubt, *after;
    const char *offset;
    int64_t delay_ms, count, rate, jobs, timeout_ms;
    bool exits_at_end, skips_missing, takes_all, watches;
    const char *deliver_at, *source, *where, *reason;
    bool unsubscribes;
    struct pst_header headers[HEADER_FLAGS_MAX];
    size_t header_count;
    struct printer printer; /* only the flags of these two are set */
    struct deserializers deserializers;

    struct cli_sender sender;
    struct queue_client client;
};

/* Connects, and checks that the verb's first argument names a complete queue. */
int queues_open(struct queues_command *command);

bool queues_take_header(void *arg, const char *pair);
int queues_send(void *arg);
int queues_receive(void *arg);
int queues_peek(void *arg);
int queues_show_job(struct queues_command *command);
int queues_cancel(void *arg);
int queues_dead_letters(void *arg);
int queues_redrive(void *arg);
int queues_discard(void *arg);

/* These do the work of `penstock scheduled cancel` and `penstock redrive` with a connected `cli`. */
int scheduled_cancel_ids(const struct cli *cli, const char *topic, char *const *ids, size_t count);
struct redrive_options;
int redrive_queue(const struct queues_command *queue, const struct redrive_options *options);

#endif
