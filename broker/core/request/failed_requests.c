#include "broker/core/request/failed_requests.h"

#include "common/utf8.h"

#include <pthread.h>

#define WAYS 8u /* the entries that share a hash */

static pthread_mutex_t failures_lock = PTHREAD_MUTEX_INITIALIZER;
static struct failed_request failures[FAILED_REQUESTS_MAX];

/* `to` is zeroed. Does not cut a UTF-8 character. */
static void copy_failure_name(char *to, size_t room, struct str name)
{
    size_t length = utf8_cut_length(name, room - 1);

    if (length > 0)
        memcpy(to, name.at, strnlen(name.at, length));
}

void failed_requests_note(int16_t api_key, enum kafka_error error, const struct principal *principal,
                          struct str client_id, int64_t now_ms)
{
    struct failure_source source = {.api_key = api_key, .error = error};
    struct failed_request *ways, *oldest, *entry = NULL;

    copy_failure_name(source.user, sizeof source.user, principal->name);
    copy_failure_name(source.client_id, sizeof source.client_id, client_id);
    copy_failure_name(source.host, sizeof source.host, principal->host);
    ways = &failures[str_hash(str_of_bytes(&source, sizeof source)) % (FAILED_REQUESTS_MAX / WAYS) * WAYS];
    oldest = ways;
    pthread_mutex_lock(&failures_lock);
    for (unsigned i = 0; i < WAYS && entry == NULL; i++) {
        if (ways[i].count > 0 && memcmp(&ways[i].source, &source, sizeof source) == 0)
            entry = &ways[i];
        else if (ways[i].last_ms < oldest->last_ms)
            oldest = &ways[i];
    }
    if (entry == NULL) {
        entry = oldest;
        *entry = (struct failed_request){.source = source, .first_ms = now_ms};
    }
    entry->count++;
    entry->last_ms = now_ms;
    pthread_mutex_unlock(&failures_lock);
}

unsigned failed_requests_read(struct failed_request to[FAILED_REQUESTS_MAX])
{
    unsigned count = 0;

    for (unsigned i = 0; i < FAILED_REQUESTS_MAX; i++) {
        struct failed_request entry;

        pthread_mutex_lock(&failures_lock); /* per entry, because event loops wait for it */
        entry = failures[i];
        pthread_mutex_unlock(&failures_lock);
        if (entry.count > 0)
            to[count++] = entry;
    }
    return count;
}
