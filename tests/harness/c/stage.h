/* The fixture for client library tests: a broker behind a proxy, and helpers for clients, topics and
 * records.
 *
 * The broker is a private penstockd that advertises the proxy's address. If $PENSTOCK_TEST_BOOTSTRAP is
 * set, the tests use that broker instead (for example Apache Kafka), and tests that need the daemon or the
 * proxy are skipped. Any failure fails the running cmocka test. */
#ifndef PENSTOCK_TESTS_SUPPORT_STAGE_H
#define PENSTOCK_TESTS_SUPPORT_STAGE_H

#include "client/include/penstock/penstock.h"
#include "protocol/message.h"
#include "tests/harness/c/daemon.h"
#include "tests/harness/c/proxy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

struct stage {
    struct daemon *daemon; /* NULL: an external broker */
    struct proxy *proxy;
    char bootstrap[256];
};

/* cmocka group setup; stores the stage in *state. `settings` is a NULL-terminated list of "key=value" for
 * the daemon. */
int stage_open(void **state, const char *const *settings);
/* cmocka group teardown. */
int stage_close(void **state);
/* cmocka test teardown: restarts the daemon if needed, and removes the proxy's hook. */
int stage_reset(void **state);
/* Skips the running test if the broker is external. */
void stage_needs_own(const struct stage *stage);
/* Restarts the daemon after a stop or kill. Clients keep using the proxy's address. */
void stage_restart(struct stage *stage);

/* For a proxy's hook: decodes the request or response into `message`, applies `change`, and encodes
 * it again. */
void rewrite_frame(struct proxy_frame *frame, const struct message_schema *schema, void *message,
                   void (*change)(void *message, struct arena *arena, void *arg), void *arg);

/* The events of all clients from client_open since the last stage_reset, by type, with the last
 * one's fields. */
struct stage_event {
    _Atomic unsigned count;
    _Atomic pst_err_t code;
    _Atomic int64_t offset;
    _Atomic int64_t new_offset;
};
#define STAGE_EVENT_TYPES 32
extern struct stage_event stage_events[STAGE_EVENT_TYPES];

#define STAGE_WAIT_MS 60000 /* timeout for expected events; the machine may be busy */

/* MUST fails the test with the error's message unless the call returns 0. It needs a variable `error` in
 * scope. */
void must_be(pst_err_t code, pst_err_t wanted, const struct pst_error *error, const char *what,
             const char *file, int line);
#define MUST(call)              must_be(call, PST_ERR_NONE, &error, #call, __FILE__, __LINE__)
#define MUST_FAIL(wanted, call) must_be(call, wanted, &error, #call, __FILE__, __LINE__)

/* Opens a client for the stage's broker. The further arguments are "key=value" settings, ending with NULL. */
struct pst_client *client_open(const struct stage *stage, ...) __attribute__((sentinel));
/* Creates a topic with a unique name. The further arguments are "key=value" settings, ending with NULL.
 * Returns the name in one of a few static buffers. */
const char *topic_make(struct pst_client *client, int32_t partitions, ...) __attribute__((sentinel));
/* Returns the partition count that a broker reports now, or -1 if the topic does not exist. Apache Kafka's
 * brokers see a change slightly after it is made. */
int partitions_of(struct pst_client *client, const char *topic);
/* Returns a unique topic name without creating the topic. */
const char *topic_name(void);

/* A tally of a producer's delivery reports. */
struct outcomes {
    _Atomic unsigned delivered;
    _Atomic unsigned failed;
    _Atomic int last_error;
    _Atomic unsigned out_of_order; /* within a partition, judged by tags and by offsets */
    _Atomic int64_t last_tag[64];
    _Atomic int64_t last_offset[64];
    char last_text[PST_ERROR_TEXT_BYTES];
};
/* A pst_delivery_fn. `arg` is a struct outcomes. Tags must start at 1 and increase within a partition. */
void note_delivery(const struct pst_delivery *delivery, void *arg);
void *tag_of(uintptr_t number);

/* Returns the value of record `number`: `bytes` bytes that start with "NUMBER;". Valid until the next
 * call. */
const char *value_of(unsigned number, size_t bytes);
/* Produces value_of(first..first+count-1) to the partition. Each tag is the record's number + 1. */
void put_values(struct pst_producer *producer, const char *topic, int32_t partition, unsigned first,
                unsigned count, size_t bytes);
/* Produces and flushes with a temporary producer. Every record must be delivered. */
void put_all(struct pst_client *client, const char *topic, int32_t partition, unsigned first, unsigned count,
             size_t bytes);
/* Asserts that the consumer's next records are value_of(first..), at consecutive offsets from `offset`. */
void expect_values(struct pst_consumer *consumer, unsigned first, unsigned count, size_t bytes,
                   int64_t offset);
/* Asserts that the partition holds exactly value_of(0..count-1), in order. */
void expect_partition(struct pst_client *client, const char *topic, int32_t partition, unsigned count,
                      size_t bytes);
int64_t end_of(struct pst_client *client, const char *topic, int32_t partition);
int64_t now_ms(void);

/* Polls until the condition holds. Fails the test after STAGE_WAIT_MS. */
#define WAIT_FOR(condition)                                                                                  \
    do {                                                                                                     \
        int64_t until_ms_ = now_ms() + STAGE_WAIT_MS;                                                        \
        while (!(condition)) {                                                                               \
            if (now_ms() > until_ms_)                                                                        \
                fail_msg("timed out waiting for: %s", #condition);                                           \
            pause_briefly();                                                                                 \
        }                                                                                                    \
    } while (0)
void pause_briefly(void);

#endif
