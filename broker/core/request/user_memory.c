#include "broker/core/request/user_memory.h"

#include "common/crc32c.h"
#include "common/list.h"
#include "common/minmax.h"

#include <pthread.h>
#include <stdatomic.h>

#define USER_MEMORY_SHARES       1024
#define UNCOUNTED_RESPONSE_BYTES (1u << 20)
#define MEDIUM_RESPONSE_BYTES    (4u << 20) /* larger ones leave a quarter of the user's share to these */

struct user_memory {
    struct buf_account responses;
    _Atomic size_t response_bytes;
    _Atomic int64_t request_bytes;
};

static struct user_memory user_memories[USER_MEMORY_SHARES];
static pthread_once_t user_memories_once = PTHREAD_ONCE_INIT;
static _Atomic size_t all_responses_bytes;
static _Atomic size_t one_response_bytes_max;

static struct user_memory *user_memory_of(const struct principal *user)
{
    return &user_memories[crc32c(0, user->name.at, user->name.length) % USER_MEMORY_SHARES];
}

static bool add_response_bytes(_Atomic size_t *sum, size_t bytes, size_t sum_max)
{
    if (atomic_fetch_add(sum, bytes) + bytes <= sum_max)
        return true;
    atomic_fetch_sub(sum, bytes);
    return false;
}

static bool take_response_memory(struct user_memory *user, size_t bytes, bool is_medium)
{
    size_t all_max = 2 * one_response_bytes_max;
    size_t user_max = all_max / 4 * 3;

    if (!add_response_bytes(&user->response_bytes, bytes, is_medium ? user_max : user_max / 4 * 3))
        return false;
    if (add_response_bytes(&all_responses_bytes, bytes, all_max))
        return true;
    user->response_bytes -= bytes;
    return false;
}

static bool count_large_response(struct buf_account *account, size_t from_bytes, size_t to_bytes)
{
    struct user_memory *user = CONTAINER_OF(account, struct user_memory, responses);
    size_t before = from_bytes > UNCOUNTED_RESPONSE_BYTES ? from_bytes : 0;
    size_t after = to_bytes > UNCOUNTED_RESPONSE_BYTES ? to_bytes : 0;

    if (after > before)
        return take_response_memory(user, after - before, after <= MEDIUM_RESPONSE_BYTES);
    if (after < before) {
        user->response_bytes -= before - after;
        all_responses_bytes -= before - after;
    }
    return true;
}

static void init_user_memories(void)
{
    for (unsigned i = 0; i < USER_MEMORY_SHARES; i++)
        user_memories[i].responses.resize = count_large_response;
}

void user_memory_set_limits(size_t response_bytes_max)
{
    pthread_once(&user_memories_once, init_user_memories);
    one_response_bytes_max = response_bytes_max;
}

struct buf_account *user_memory_for_responses(const struct principal *user)
{
    return &user_memory_of(user)->responses;
}

void user_memory_count_requests(const struct principal *user, int64_t bytes)
{
    user_memory_of(user)->request_bytes += bytes;
}

bool user_memory_has_room_for_requests(const struct principal *user, int64_t queued_bytes_max)
{
    int64_t bytes_max = (int64_t)one_response_bytes_max;

    if (queued_bytes_max > 0)
        bytes_max = min_i64(bytes_max, queued_bytes_max / 4);
    return user_memory_of(user)->request_bytes <= bytes_max;
}
