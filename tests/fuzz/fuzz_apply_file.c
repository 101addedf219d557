/* The input is a file for `penstock apply`, or a list of topics.  A file survives being written and parsed
 * again. */
#include "common/bug.h"
#include "protocol/ops/apply/check.h"
#include "protocol/ops/apply/file.h"
#include "protocol/ops/apply/plan.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

static void check_round_trip(const struct apply_items *items, struct buf *problem)
{
    struct apply_items again = {0};
    struct apply_plan plan = {0};
    struct buf text;

    apply_items_check(items, &again, problem, problem);
    buf_reset(problem);
    buf_init(&text, 30000); /* a longer value may have been joined from a list, and cannot be read */
    if (apply_file_write(items, &text, problem)) {
        BUG_ON(!apply_file_parse(buf_view(&text), &again, problem));
        BUG_ON(!apply_plan_make(&again, items, APPLY_ALL, &plan) || plan.count > 0);
    }
    free(plan.changes);
    apply_items_free(&again);
    buf_free(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *terminated = str_dup(str_of_bytes(data, size));
    struct apply_items items = {0};
    struct buf problem;

    buf_init(&problem, APPLY_TEXT_BYTES);
    if (apply_file_parse(str_of_bytes(data, size), &items, &problem))
        check_round_trip(&items, &problem);
    else
        BUG_ON(problem.length == 0);
    apply_items_free(&items);
    BUG_ON(terminated != NULL && !apply_topic_list_parse(terminated, &items, &problem) &&
           problem.length == 0);
    apply_items_free(&items);
    buf_free(&problem);
    free(terminated);
    return 0;
}
