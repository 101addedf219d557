#include "broker/core/request/request_errors.h"

#include "protocol/error_codes.h"
#include "protocol/message_error.h"

#include <stdatomic.h>
#include <string.h>

#define ERRORS_MAX (REQUEST_ERROR_MAX + 2) /* error -1 is at index 0 */
#define WORD_BITS  64

static _Atomic uint64_t counts[REQUEST_KEYS][ERRORS_MAX];
static _Atomic uint64_t totals[ERRORS_MAX]; /* of all keys */

struct errors_seen {
    uint64_t bits[ERRORS_MAX / WORD_BITS];
    bool any;
};

static bool is_countable(int16_t key, enum kafka_error error)
{
    return key >= 0 && key < (int)REQUEST_KEYS && error >= -1 && error < ERRORS_MAX - 1;
}

static void see_error(void *arg, enum kafka_error error)
{
    struct errors_seen *seen = arg;
    int at = error + 1;

    if (at < 0 || at >= ERRORS_MAX)
        return;
    seen->bits[at / WORD_BITS] |= UINT64_C(1) << (at % WORD_BITS);
    seen->any = true;
}

void request_errors_add(int16_t key, enum kafka_error error)
{
    if (!is_countable(key, error))
        return;
    atomic_fetch_add_explicit(&counts[key][error + 1], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&totals[error + 1], 1, memory_order_relaxed);
}

void request_errors_note(int16_t key, const struct message_schema *schema, int16_t version,
                         const void *response, void (*counted)(const void *arg, enum kafka_error error),
                         const void *arg)
{
    struct errors_seen seen = {0};

    message_each_error(schema, version, response, see_error, &seen);
    for (int at = 0; at < ERRORS_MAX && seen.any && is_countable(key, -1); at++) {
        if ((seen.bits[at / WORD_BITS] >> (at % WORD_BITS) & 1) == 0)
            continue;
        request_errors_add(key, (enum kafka_error)(at - 1));
        counted(arg, (enum kafka_error)(at - 1));
    }
}

uint64_t request_errors_count(int16_t key, enum kafka_error error)
{
    return is_countable(key, error) ? atomic_load_explicit(&counts[key][error + 1], memory_order_relaxed) : 0;
}

uint64_t request_errors_total(bool only_broker_errors)
{
    uint64_t total = 0;

    for (enum kafka_error error = -1; error < ERRORS_MAX - 1; error++) {
        if (!only_broker_errors || request_error_is_broker_fault(error))
            total += atomic_load_explicit(&totals[error + 1], memory_order_relaxed);
    }
    return total;
}

bool request_error_is_broker_fault(enum kafka_error error)
{
    switch (error) {
    case KAFKA_UNKNOWN_SERVER_ERROR:
    case KAFKA_LEADER_NOT_AVAILABLE:
    case KAFKA_REQUEST_TIMED_OUT:
    case KAFKA_BROKER_NOT_AVAILABLE:
    case KAFKA_REPLICA_NOT_AVAILABLE:
    case KAFKA_COORDINATOR_LOAD_IN_PROGRESS:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
    case KAFKA_NOT_ENOUGH_REPLICAS:
    case KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KAFKA_KAFKA_STORAGE_ERROR:
    case KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE:
        return true;
    default:
        return false;
    }
}
