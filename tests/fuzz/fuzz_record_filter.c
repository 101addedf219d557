/* The filters of a record search: any accepted query must handle any record, and leave it unchanged.
 *
 * Input: the query of a URL, a newline, the bytes of key and value. */
#include "broker/services/admin/search/record_filter.h"
#include "common/arena.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#define SUBJECT_BYTES_MAX 4096u

static unsigned checks_left;

static bool count_check(struct time_check *check)
{
    (void)check;
    return --checks_left > 0;
}

static void filter_record(const struct http_query *query, struct str bytes)
{
    const struct record record = {.key = bytes, .value = bytes, .raw_headers = bytes};
    char reason[FILTER_REASON_BYTES] = "";
    struct record_filter filter;
    struct time_check check = {.goes_on = count_check};
    struct decoder decoder;
    enum pst_status status = record_filter_read(query, &filter, reason);

    BUG_ON(status == PST_INVALID && reason[0] == 0);
    decoder_init(&decoder, NULL, "no registry");
    filter.decoder = &decoder;
    filter.check = &check;
    checks_left = 1000;
    if (status == PST_OK) {
        bool fits = record_filter_matches(&filter, &record);
        bool is_value_only = str_is_null(filter.key) && str_is_null(filter.header_name) &&
                             str_is_null(filter.path) && !str_is_null(filter.value) &&
                             filter.value_regex == NULL && filter.where == NULL;

        BUG_ON(fits && filter.undecided > 0);
        BUG_ON(!fits && record_filter_is_empty(&filter));
        BUG_ON(!fits && is_value_only &&
               memmem(bytes.at, bytes.length, filter.value.at, filter.value.length) != NULL);
        filter.check = NULL;
        if (!check.is_over)
            BUG_ON(record_filter_matches(&filter, &record) != fits);
    }
    record_filter_free(&filter);
    decoder_free(&decoder);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *newline = size == 0 ? NULL : memchr(data, '\n', size);
    size_t length = newline == NULL ? 0 : size - (size_t)(newline + 1 - data);
    struct http_query query;
    struct arena *arena;

    if (newline == NULL || length > SUBJECT_BYTES_MAX)
        return 0;
    arena = arena_new(16u << 20);
    if (arena != NULL && http_query_parse(str_of_bytes(data, (size_t)(newline - data)), arena, &query))
        filter_record(&query, str_of_bytes(newline + 1, length));
    arena_free(arena);
    return 0;
}
