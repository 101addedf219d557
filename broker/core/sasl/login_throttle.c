#include "broker/core/sasl/login_throttle.h"

#include <pthread.h>
#include <stdlib.h>

#define FAILURE_US       INT64_C(1000000)
#define REPEATS_FREE     (LOGIN_FAILURES_FREE / 2)
#define WRONG_KEPT_US    INT64_C(60000000) /* a check may also have failed for lack of memory */
#define FAILED_NAMES_MAX 10u
#define ADDRESS_SLOTS    4096u
#define KNOWN_SLOTS      16384u
#define WRONG_SLOTS      1024u

struct failing_address {
    uint64_t address;
    int64_t until_us;    /* each failure adds FAILURE_US; afterwards the entry is free */
    unsigned name_count; /* at FAILED_NAMES_MAX, every name counts as failed */
    uint32_t names[FAILED_NAMES_MAX];
};

struct wrong_password {
    uint64_t hash;
    int64_t until_us;
};

/* In each table, a hash selects the slot, and a new entry replaces the old one. */
struct login_throttle {
    _Atomic uint64_t known[KNOWN_SLOTS];
    pthread_mutex_t lock; /* guards the rest; a leaf lock */
    struct failing_address addresses[ADDRESS_SLOTS];
    struct wrong_password wrong[WRONG_SLOTS];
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

struct login_key login_key_of(struct str host, struct str user)
{
    uint64_t address = str_hash(host);

    return (struct login_key){address, address * 31 + str_hash(user)};
}

bool login_throttle_knows(const struct login_throttle *throttle, struct login_key key)
{
    return throttle->known[key.user % KNOWN_SLOTS] == key.user;
}

static bool has_name_failed(const struct failing_address *failing, struct login_key key)
{
    for (unsigned i = 0; i < failing->name_count; i++) {
        if (failing->names[i] == (uint32_t)key.user)
            return true;
    }
    return failing->name_count == FAILED_NAMES_MAX;
}

enum login_turn login_throttle_ask(struct login_throttle *throttle, struct login_key key, uint64_t password,
                                   int64_t now_us)
{
    const struct failing_address *failing = &throttle->addresses[key.address % ADDRESS_SLOTS];
    uint64_t hash = key.user * 31 + password;
    const struct wrong_password *wrong = &throttle->wrong[hash % WRONG_SLOTS];
    enum login_turn turn = LOGIN_CHECK;
    int64_t owed_us;

    pthread_mutex_lock(&throttle->lock);
    owed_us = failing->address == key.address ? failing->until_us - now_us : 0;
    if (owed_us > REPEATS_FREE * FAILURE_US && wrong->hash == hash && now_us < wrong->until_us)
        turn = LOGIN_FAILED_BEFORE;
    else if (owed_us > (LOGIN_FAILURES_FREE - 1) * FAILURE_US && has_name_failed(failing, key))
        turn = LOGIN_WAIT;
    pthread_mutex_unlock(&throttle->lock);
    return turn;
}

void login_throttle_note(struct login_throttle *throttle, struct login_key key, uint64_t password,
                         bool is_right, int64_t now_us)
{
    struct failing_address *failing = &throttle->addresses[key.address % ADDRESS_SLOTS];
    uint64_t hash = key.user * 31 + password;

    if (is_right) {
        throttle->known[key.user % KNOWN_SLOTS] = key.user;
        return;
    }
    pthread_mutex_lock(&throttle->lock);
    if (failing->address != key.address || failing->until_us <= now_us)
        *failing = (struct failing_address){.address = key.address, .until_us = now_us};
    failing->until_us += FAILURE_US;
    if (!has_name_failed(failing, key))
        failing->names[failing->name_count++] = (uint32_t)key.user;
    if (password != 0)
        throttle->wrong[hash % WRONG_SLOTS] = (struct wrong_password){hash, now_us + WRONG_KEPT_US};
    pthread_mutex_unlock(&throttle->lock);
}
