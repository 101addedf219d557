#include "tests/sim/memory_store.h"

#include "common/array.h"
#include "common/bug.h"
#include "common/crc32c.h"
#include "common/store/store_internal.h"

#include <fnmatch.h>
#include <stdlib.h>

enum request_fate { REQUEST_REFUSED, REQUEST_UNANSWERED, REQUEST_LATE, REQUEST_SERVED };

struct memory_store memory;

static size_t place_of_key(const char *key)
{
    size_t low = 0, high = memory.objects.count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (strcmp(memory.objects.at[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct memory_object *memory_store_find(const char *key)
{
    size_t place = place_of_key(key);

    return place < memory.objects.count && strcmp(memory.objects.at[place].key, key) == 0
               ? &memory.objects.at[place]
               : NULL;
}

size_t memory_store_count(const char *pattern)
{
    size_t count = 0;

    for (size_t i = 0; i < memory.objects.count; i++)
        count += fnmatch(pattern, memory.objects.at[i].key, 0) == 0;
    return count;
}

static void insert_object(struct memory_objects *objects, size_t place, const char *key, struct str bytes)
{
    if (!ARRAY_RESERVE(objects->at, objects->capacity, objects->count + 1))
        abort();
    memmove(objects->at + place + 1, objects->at + place, (objects->count++ - place) * sizeof *objects->at);
    objects->at[place] =
        (struct memory_object){strdup(key), str_dup(bytes), bytes.length, memory.now_ms + memory.skew_ms};
}

static void remove_object(struct memory_objects *objects, size_t place)
{
    free(objects->at[place].key);
    free(objects->at[place].bytes);
    memmove(objects->at + place, objects->at + place + 1, (--objects->count - place) * sizeof *objects->at);
}

static void free_objects(struct memory_objects *objects)
{
    while (objects->count > 0)
        remove_object(objects, objects->count - 1);
    free(objects->at);
    *objects = (struct memory_objects){0};
}

void memory_store_put(const char *key, struct str bytes)
{
    if (memory_store_find(key) != NULL)
        remove_object(&memory.objects, place_of_key(key));
    insert_object(&memory.objects, place_of_key(key), key, bytes);
}

void memory_store_apply_late_puts(void)
{
    for (size_t i = 0; i < memory.late.count; i++)
        memory_store_put(memory.late.at[i].key,
                         str_of_bytes(memory.late.at[i].bytes, memory.late.at[i].size_bytes));
    free_objects(&memory.late);
}

static enum request_fate begin_request(const char *verb, const char *key)
{
    if (memory.before != NULL)
        memory.before(verb, key);
    memory.now_ms++;
    memory.requests += strcmp(verb, "PAGE") != 0;
    if (memory.fault_odds == 0 || !dice_hit(&memory.dice, memory.fault_odds))
        return REQUEST_SERVED;
    return (enum request_fate)dice_roll(&memory.dice, REQUEST_SERVED);
}

static enum pst_status end_request(enum request_fate fate, struct store_error *error)
{
    return fate == REQUEST_SERVED ? PST_OK : store_fail_with(error, PST_IO);
}

static enum pst_status put_into_memory(struct store *store, const char *key, const struct store_body *body,
                                       struct store_error *error)
{
    enum request_fate fate = begin_request("PUT", key);

    (void)store;
    BUG_ON(body->file_bytes != 0);
    if (memory.objects_max != 0 && memory.objects.count >= memory.objects_max)
        return store_fail_with(error, PST_NOSPACE);
    if (fate == REQUEST_LATE)
        insert_object(&memory.late, 0, key, body->tail);
    else if (fate != REQUEST_REFUSED)
        memory_store_put(key, body->tail);
    return end_request(fate, error);
}

static enum pst_status get_from_memory(struct store *store, const char *key, struct store_download *download,
                                       struct store_error *error)
{
    enum pst_status status = end_request(begin_request("GET", key), error);
    const struct memory_object *object = memory_store_find(key);

    BUG_ON(download->position != 0);
    if (status != PST_OK || object == NULL)
        return status != PST_OK ? status : store_fail_with(error, PST_NOT_FOUND);
    return store_download_append(store, download,
                                 str_of_bytes(object->bytes, download->length == STORE_TO_END
                                                                 ? object->size_bytes
                                                                 : (size_t)download->length),
                                 error);
}

static enum pst_status list_page(const struct store_listing *listing, uint32_t salt, uint32_t number,
                                 struct store_error *error)
{
    enum pst_status status =
        end_request(begin_request(number == 0 ? "LIST" : "PAGE", listing->prefix), error);
    struct memory_objects page = {0};

    for (size_t i = place_of_key(listing->prefix); i < memory.objects.count; i++) {
        const struct memory_object *object = &memory.objects.at[i];

        if (strncmp(object->key, listing->prefix, strlen(listing->prefix)) != 0)
            break;
        if (strcmp(object->key, listing->after) <= 0 ||
            crc32c(0, object->key, strlen(object->key)) * salt >> 31 != number)
            continue;
        insert_object(&page, page.count, object->key, STR_LITERAL(""));
        page.at[page.count - 1].size_bytes = object->size_bytes;
        page.at[page.count - 1].stored_ms = object->stored_ms;
    }
    for (size_t i = 0; i < page.count && status == PST_OK; i++)
        status = store_visit(listing,
                             &(struct store_entry){.key = str_of(page.at[i].key),
                                                   .size_bytes = (int64_t)page.at[i].size_bytes,
                                                   .modified_ms = page.at[i].stored_ms},
                             error);
    free_objects(&page);
    return status;
}

static enum pst_status list_memory(struct store *store, const struct store_listing *listing,
                                   struct store_error *error)
{
    uint32_t salt = dice_roll(&memory.dice, UINT32_MAX) | 1;
    enum pst_status status = list_page(listing, salt, 0, error);

    (void)store;
    return status == PST_OK ? list_page(listing, salt, 1, error) : status;
}

static enum pst_status remove_from_memory(struct store *store, const char *key, struct store_error *error)
{
    enum request_fate fate = begin_request("DELETE", key);

    (void)store;
    if (fate != REQUEST_REFUSED && memory_store_find(key) != NULL)
        remove_object(&memory.objects, place_of_key(key));
    return end_request(fate, error);
}

void memory_store_open(uint64_t seed)
{
    static const struct store_driver driver = {
        .put = put_into_memory, .get = get_from_memory, .list = list_memory, .remove = remove_from_memory};
    struct store_error error;

    memory = (struct memory_store){.dice = dice_of(seed), .now_ms = 1700000000000};
    if (store_open(&(struct store_settings){.url = "file:///nonexistent"}, &memory.store, &error) != PST_OK)
        abort();
    memory.store->driver = &driver;
}

void memory_store_close(void)
{
    memory.store->driver = &directory_driver;
    store_close(memory.store);
    free_objects(&memory.objects);
    free_objects(&memory.late);
}
