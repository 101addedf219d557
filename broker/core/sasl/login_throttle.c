#include "broker/core/sasl/login_throttle.h"

#include "common/minmax.h"

#include <pthread.h>
#include <stdlib.h>

#define FAILURE_US       INT64_C(1000000)
#define FAILURES_KEPT    (2 * LOGIN_FAILURES_FREE)
#define FAILED_NAMES_MAX 10u
#define ADDRESS_SLOTS    4096u
#define KNOWN_SLOTS      16384u

struct failing_address {
    uint64_t address;
    int64_t until_us;    /* each failure adds FAILURE_US; afterwards the entry is free */
    unsigned name_count; /* at FAILED_NAMES_MAX, every name counts as failed */
    uint32_t names[FAILED_NAMES_MAX];
};

/* In each table, a hash selects the slot, and a new entry replaces the old one. */
struct login_throttle {
    _Atomic uint64_t known[KNOWN_SLOTS]; /* users who have logged in from an address without a wait */
    pthread_mutex_t lock;                /* guards the rest; a leaf lock */
    struct failing_address addresses[ADDRESS_SLOTS];
};

struct login_throttle *login_throttle_new(void)
{
    struct login_throttle *throttle = calloc(1, sizeof *throttle);

    if (throttle != NULL)
        pthread_mutex_init(&throttle->lock, NULL);
    return throttle;
}

void login_throttle_free(struct login_throttle *throttle)
{
    if (throttle != NULL)
        pthread_mutex_destroy(&throttle->lock);
    free(throttle);
}

static bool has_name_failed(const struct failing_address *failing, uint64_t name)
{
    for (unsigned i = 0; i < failing->name_count; i++) {
        if (failing->names[i] == (uint32_t)name)
            return true;
    }
    return failing->name_count == FAILED_NAMES_MAX;
}

static void count_failed_login(struct failing_address *failing, uint64_t address, uint64_t name,
                               int64_t now_us)
{
    if (failing->address != address || failing->until_us <= now_us)
        *failing = (struct failing_address){.address = address, .until_us = now_us};
    failing->until_us = min_i64(failing->until_us + FAILURE_US, now_us + FAILURES_KEPT * FAILURE_US);
    if (!has_name_failed(failing, name))
        failing->names[failing->name_count++] = (uint32_t)name;
}

bool login_throttle_note(struct login_throttle *throttle, struct str host, struct str user, bool is_right,
                         int64_t now_us)
{
    uint64_t address = str_hash(host);
    uint64_t name = address * 31 + str_hash(user);
    struct failing_address *failing = &throttle->addresses[address % ADDRESS_SLOTS];
    _Atomic uint64_t *known = &throttle->known[name % KNOWN_SLOTS];
    bool must_wait;

    if (is_right && *known == name)
        return false;
    pthread_mutex_lock(&throttle->lock);
    must_wait = failing->address == address && has_name_failed(failing, name) &&
                failing->until_us - now_us > (LOGIN_FAILURES_FREE - 1) * FAILURE_US;
    if (!is_right)
        count_failed_login(failing, address, name, now_us);
    else if (!must_wait)
        *known = name;
    pthread_mutex_unlock(&throttle->lock);
    return must_wait;
}
