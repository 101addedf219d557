/* Tests which batches the list of aborted transactions hides. */
#include "protocol/aborted_filter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define DATA   RECORD_BATCH_TRANSACTIONAL
#define MARKER (RECORD_BATCH_TRANSACTIONAL | RECORD_BATCH_CONTROL)

static void only_batches_up_to_the_abort_marker_are_hidden(void **state)
{
    static const struct {
        int64_t producer_id;
        uint16_t attributes;
        bool is_hidden;
    } log[] = {
        {7, DATA, false},   {7, MARKER, false},                     /* committed before its first abort */
        {7, DATA, true},    {3, DATA, true},    {5, DATA, false},   /* offsets 2 to 4 */
        {7, 0, false},      {3, MARKER, false}, {7, DATA, true},    /* another's marker ends nothing */
        {7, MARKER, false}, {7, DATA, false},   {7, MARKER, false}, /* committed between two aborts */
        {7, DATA, true},    {3, DATA, false},   {7, MARKER, false}, /* offsets 11 to 13 */
        {7, DATA, false},
    };
    struct aborted_filter filter = {0};

    (void)state;
    assert_true(aborted_filter_reset(&filter, 3));
    aborted_filter_add(&filter, 7, 11);
    aborted_filter_add(&filter, 3, 3);
    aborted_filter_add(&filter, 7, 2);
    for (int64_t i = 0; i < (int64_t)(sizeof log / sizeof log[0]); i++) {
        struct record_batch_info batch = {.base_offset = i,
                                          .last_offset = i,
                                          .producer_id = log[i].producer_id,
                                          .attributes = log[i].attributes};

        assert_int_equal(aborted_filter_hides(&filter, &batch), log[i].is_hidden);
    }
    aborted_filter_free(&filter);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_batches_up_to_the_abort_marker_are_hidden)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
