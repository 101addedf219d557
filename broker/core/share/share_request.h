/* A ShareFetch or ShareAcknowledge on the share thread: its session, its acknowledgements, the wait for
 * records, and the wait until its changes are committed. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARE_REQUEST_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARE_REQUEST_H

#include "broker/core/share/acquire.h"
#include "protocol/error_codes.h"

#define SESSION_EPOCH_OPEN  0
#define SESSION_EPOCH_CLOSE (-1)

struct share_request;
struct share_session;

/* One partition of a request. */
struct share_part {
    struct partition_key key;
    const struct ack_batch *acks;
    uint32_t ack_count;
    uint64_t lock_owner; /* with by_receipt: who must hold the records of the part's one batch */
    /* out */
    enum kafka_error error; /* of the fetch */
    enum kafka_error ack_error;
    struct acquired acquired; /* the owner releases the slice if its `segment` is set */
    /* private */
    bool is_fetched;
    bool has_open_acks;
    uint32_t rank;
    struct share_request *request;
    struct share_partition *share;
    struct share_wait record_wait;
    struct share_wait write_wait;
};

/* The owner embeds and zeroes it. From share_request_submit until `done`, the request and its arena belong to
 * the share thread. */
struct share_request {
    struct arena *arena;
    struct list *sessions;      /* those of its connection (share_connection.h); needed to open a session */
    struct str user;            /* the principal's name */
    struct quota_client *quota; /* borrowed; NULL: the client has none */
    bool is_fetch;
    /* The request is for HTTP workers. The records belong to a lock_owner instead of a session, and there is
     * no epoch. The parts of an acknowledgement keep their order, and may repeat a partition. A member has at
     * most one fetch that waits, which a fetch with records_max 0 ends. `sessions` may be NULL. */
    bool by_receipt;
    uint64_t lock_owner;        /* with by_receipt: who gets the fetched records; private otherwise */
    struct ack_options options; /* without by_receipt, only a reason and a delay */
    bool has_delay;             /* without by_receipt: the member has chosen options.delay_ms */
    bool undoes_delivery; /* without by_receipt: the release of a partition's only range is an ACK_UNDO */
    struct str group_id;
    struct str member_id;
    int32_t session_epoch;
    bool is_renewal; /* it may renew locks, and fetches nothing */
    int32_t wait_ms;
    int64_t bytes_min;
    int64_t bytes_max;
    int32_t records_max;
    bool is_strict; /* otherwise up to three times records_max are acquired, to finish a batch */
    struct partition_key *forgotten;
    uint32_t forgotten_count;
    /* In: the partitions in the request. Out: those and, for a fetch, the others of the session, sorted. */
    struct share_part *parts;
    uint32_t part_count;
    /* Authorizes the client and looks up a partition, like call_partition_by_id. */
    enum kafka_error (*find)(struct share_request *request, const struct partition_key *key,
                             struct partition **ret);
    /* Called once. It must not block. */
    void (*done)(struct share_request *request);

    /* out */
    enum kafka_error error; /* with an error, the parts mean nothing and have no slices */
    int32_t lock_duration_ms;
    bool has_waited; /* for records */

    /* private */
    struct shares *shares;
    struct mail mail;
    struct share_session *session; /* while it waits for records */
    struct share_part **order;     /* the parts to fetch from */
    uint32_t order_count;
    struct share_timer timer;
    unsigned open_count; /* the waits for writes, and one until it has stopped waiting for records */
};

/* `done` runs on the share thread or, while the broker stops, on any thread and possibly at once.
 * Any thread. */
void share_request_submit(struct shares *shares, struct share_request *request);

/* These end the wait of the session's parked request, if there is one: now, or soon. Share thread. */
void share_request_unpark(struct share_session *session);
void share_request_hurry(struct share_session *session);

#endif
