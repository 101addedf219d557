#include "broker/core/api/data/produce_round.h"

#include "broker/core/request/session.h"

#include <stdlib.h>

#define GROUPS_MAX     8u      /* partitions that can have queued batches at a time */
#define BATCHES_MAX    16u     /* per partition: as many as the log appends under one lock */
#define ROUND_CHECK_NS 1000000 /* enough for the five requests that a producer has in flight */

struct batch_group {
    struct partition *partition; /* each batch holds a reference */
    unsigned count;
    struct log_append appends[BATCHES_MAX];
    struct produce *from[BATCHES_MAX];
    partition_produce_response *responses[BATCHES_MAX];
};

struct produce_round {
    struct produce *first;
    struct produce *last;
    int64_t check_ns; /* what is left of ROUND_CHECK_NS */
    bool deferred;    /* a batch was deferred, and no later batch may overtake it */
    struct batch_group groups[GROUPS_MAX];
};

static void append_group(struct produce_round *round, struct batch_group *group)
{
    unsigned count = group->count;
    bool defers = false;

    if (count == 0)
        return;
    group->count = 0;
    round->deferred |= atomic_load_explicit(&group->partition->has_append_check, memory_order_relaxed);
    if (!round->deferred)
        partition_append(group->partition, group->appends, count);
    for (unsigned i = 0; i < count; i++) {
        struct log_append *append = &group->appends[i];

        if (round->deferred)
            append->outcome = APPEND_BLOCKS;
        defers |= append->outcome == APPEND_BLOCKS || append->outcome == APPEND_MOVING;
        produce_take_outcome(group->from[i], group->partition, append, group->responses[i]);
    }
    round->deferred |= defers;
}

static void append_groups(struct produce_round *round)
{
    for (unsigned i = 0; i < GROUPS_MAX; i++)
        append_group(round, &round->groups[i]);
}

bool produce_round_join(struct api_loop *api_loop, struct produce *produce)
{
    struct produce_round *round = api_loop->produces;

    if (round == NULL)
        round = api_loop->produces = calloc(1, sizeof *round);
    if (round == NULL)
        return false;
    if (round->first == NULL) {
        round->first = produce;
        round->check_ns = ROUND_CHECK_NS;
    } else {
        round->last->next = produce;
        if (round->last->unverified != NULL) { /* those batches are in no group, but wait too */
            append_groups(round);
            round->deferred = true;
        }
    }
    round->last = produce;
    produce->budget.shared_ns = &round->check_ns;
    return true;
}

void produce_round_add(struct api_loop *api_loop, struct produce *produce, struct partition *partition,
                       const struct log_append *append, partition_produce_response *response)
{
    struct produce_round *round = api_loop->produces;
    struct batch_group *group = &round->groups[(unsigned)partition->index % GROUPS_MAX];

    if (group->partition != partition || group->count == BATCHES_MAX)
        append_group(round, group);
    group->partition = partition;
    group->appends[group->count] = *append;
    group->from[group->count] = produce;
    group->responses[group->count++] = response;
}

static void append_all(struct call *any)
{
    struct produce_round *round = call_api_loop(any)->produces;
    struct produce *first;

    append_groups(round);
    first = round->first;
    round->first = NULL;
    round->deferred = false;
    produce_end_all(first);
}

void produce_round_end(struct api_loop *api_loop)
{
    const struct produce_round *round = api_loop->produces;

    if (round != NULL && round->first != NULL)
        call_work(round->first->call, append_all); /* all requests of a round are from one connection */
}
