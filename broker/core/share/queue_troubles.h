/* The partitions of queues that hold up their jobs, for the status. The share thread keeps the list, and any
 * thread may read it without waiting for that thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_QUEUE_TROUBLES_H
#define PENSTOCK_BROKER_CORE_SHARE_QUEUE_TROUBLES_H

#include "common/list.h"
#include "protocol/ops/queue/names.h"

#include <pthread.h>

enum trouble_kind {
    TROUBLE_NONE,
    TROUBLE_AT_LIMIT,     /* jobs wait because as many are running as the queue allows */
    TROUBLE_SUSPECTS,     /* jobs wait because one of them may crash its worker */
    TROUBLE_BLOCKED,      /* jobs that no worker can get leave no room for new ones */
    TROUBLE_DEAD_LETTERS, /* they cannot be written */
};

/* A share partition embeds and zeroes it. */
struct queue_trouble {
    struct str queue; /* set by the owner; valid until the kind is TROUBLE_NONE again */
    enum trouble_kind kind;
    const char *advice; /* static, or NULL */
    int64_t since_ms;   /* monotonic */
    struct list link;
};

struct queue_troubles {
    pthread_mutex_t lock; /* held to change the list or its members, and by other threads to read them */
    struct list all;
};

void queue_troubles_init(struct queue_troubles *troubles);
/* Takes no lock if nothing changes. Thread: the share thread. */
void queue_trouble_set(struct queue_troubles *troubles, struct queue_trouble *trouble, enum trouble_kind kind,
                       const char *advice, int64_t now_ms);

struct found_trouble {
    char queue[QUEUE_TOPIC_BYTES];
    const char *advice;
};

/* Finds a trouble of this kind that has lasted for some seconds. Returns false if there is none. */
bool queue_trouble_find(struct queue_troubles *troubles, enum trouble_kind kind, int64_t now_ms,
                        struct found_trouble *ret);

#endif
