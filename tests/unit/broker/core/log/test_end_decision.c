/* Runs end_decide on every combination of its inputs, and compares it with the table in the log's README. The
 * function only compares offsets, so a few values around the log's end stand for all. */
#include "broker/core/log/end_decision.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ABSURD INT64_MAX
#define ANY    (-1)

struct inputs {
    struct end_evidence found;
    int64_t end_offset;
    int64_t read_offset;
    bool has_source;
};

enum { NOBODY, SOURCE, LEADER };

/* The first row that matches counts. */
static const struct row {
    int supplier, is_doubted, lacks_offsets, is_unknown, is_empty, folder;
    enum end_action action;
} rows[] = {
    {LEADER, true, ANY, ANY, ANY, ANY, END_COPY_AGAIN},
    {ANY, false, ANY, ANY, ANY, ANY, END_WHOLE},
    {NOBODY, true, true, ANY, ANY, ANY, END_LEAVE_GAP},
    {NOBODY, true, ANY, true, false, ANY, END_LEAVE_GAP},
    {NOBODY, true, ANY, true, true, LOG_FOLDER_FOUND, END_LEAVE_GAP},
    {NOBODY, true, ANY, true, true, LOG_FOLDER_LOST, END_LEAVE_GAP},
    {ANY, true, ANY, ANY, true, LOG_FOLDER_LOST, END_REPORT_FOLDER},
    {ANY, true, ANY, ANY, ANY, ANY, END_GO_ON},
};

static unsigned next_digit(unsigned *number, unsigned base)
{
    unsigned digit = *number % base;

    *number /= base;
    return digit;
}

/* Returns false after the last combination. */
static bool inputs_of(unsigned number, struct inputs *ret)
{
    static const int64_t offsets[] = {-1, 0, 10, 11, 21, ABSURD};
    struct end_evidence *found = &ret->found;

    found->end_offset = next_digit(&number, 2) * INT64_C(10);
    ret->end_offset = found->end_offset + next_digit(&number, 2) * INT64_C(10);
    ret->read_offset = offsets[next_digit(&number, 6)];
    found->named_offset = offsets[next_digit(&number, 6)];
    found->recovery_point = offsets[next_digit(&number, 6)];
    found->high_watermark = offsets[next_digit(&number, 6)];
    found->last_file_bytes = next_digit(&number, 2);
    found->truncated_bytes = next_digit(&number, 2);
    found->folder = (enum log_folder)next_digit(&number, 3);
    found->supplier = (enum end_supplier)next_digit(&number, 2);
    ret->has_source = next_digit(&number, 2);
    found->planned_offset = -1;
    found->was_stopped_cleanly = next_digit(&number, 2);
    found->lacks_last_segment = next_digit(&number, 2);
    found->is_marked_unknown = next_digit(&number, 2);
    return number == 0;
}

static bool has_record_above(const struct end_evidence *found, int64_t read_offset, int64_t offset)
{
    const int64_t all[] = {found->named_offset, found->recovery_point, found->high_watermark, read_offset};

    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i] > offset && all[i] != ABSURD)
            return true;
    return false;
}

static bool is_doubted(const struct inputs *in)
{
    const struct end_evidence *found = &in->found;

    if (found->folder != LOG_FOLDER_FOUND)
        return true;
    if (found->supplier != SUPPLIER_LEADER)
        return found->is_marked_unknown || has_record_above(found, in->read_offset, found->end_offset);
    if (found->was_stopped_cleanly &&
        (found->truncated_bytes > 0 || found->recovery_point > found->end_offset))
        return true;
    return found->lacks_last_segment || found->high_watermark > found->end_offset;
}

static bool is_end_unknown(const struct end_evidence *found)
{
    if (found->is_marked_unknown)
        return true;
    if (found->folder != LOG_FOLDER_FOUND)
        return !found->was_stopped_cleanly || found->high_watermark < 0;
    if (found->was_stopped_cleanly || !has_record_above(found, 0, found->end_offset))
        return false;
    return found->lacks_last_segment ||
           (found->last_file_bytes == 0 && found->recovery_point > found->end_offset);
}

static bool fits(int cell, int value)
{
    return cell == ANY || cell == value;
}

static const struct row *row_of(const struct inputs *in)
{
    const struct row *row = rows;
    int supplier = in->found.supplier == SUPPLIER_LEADER ? LEADER : in->has_source ? SOURCE : NOBODY;

    while (!fits(row->supplier, supplier) || !fits(row->is_doubted, is_doubted(in)) ||
           !fits(row->lacks_offsets, has_record_above(&in->found, in->read_offset, in->end_offset)) ||
           !fits(row->is_unknown, is_end_unknown(&in->found)) || !fits(row->is_empty, in->end_offset == 0) ||
           !fits(row->folder, (int)in->found.folder))
        row++;
    return row;
}

static void check_short_log(const struct inputs *in, const struct end_verdict *verdict)
{
    const struct end_evidence *found = &in->found;
    bool has_all_synced = found->recovery_point >= 0 && found->recovery_point <= found->end_offset &&
                          found->folder == LOG_FOLDER_FOUND && !found->lacks_last_segment;

    assert_false(has_record_above(found, in->read_offset, verdict->reached_offset)); /* invariant 19 */
    assert_true(verdict->reached_offset == in->end_offset ||
                has_record_above(found, in->read_offset, verdict->reached_offset - 1));
    assert_int_equal(verdict->is_unknown, is_end_unknown(found));
    assert_int_equal(verdict->may_lack_synced, !has_all_synced);
}

static void every_input_gets_the_action_of_its_row(void **state)
{
    unsigned used_rows = 0;
    struct inputs in;

    (void)state;
    for (unsigned number = 0; inputs_of(number, &in); number++) {
        struct end_verdict verdict =
            end_decide(&in.found, (struct end_progress){in.end_offset, in.read_offset, 0, in.has_source});
        const struct row *row = row_of(&in);

        if (verdict.action != row->action)
            fail_msg("combination %u gets the action %d instead of that of row %d", number,
                     (int)verdict.action, (int)(row - rows + 1));
        if (verdict.action >= END_GO_ON)
            check_short_log(&in, &verdict);
        else
            assert_false(verdict.is_unknown || verdict.may_lack_synced ||
                         verdict.reached_offset != in.end_offset);
        assert_true(!verdict.has_lost_file || in.found.recovery_point > in.found.end_offset);
        used_rows |= 1u << (row - rows);
    }
    assert_int_equal(used_rows, (1u << sizeof rows / sizeof *rows) - 1);
}

static void a_planned_or_begun_gap_is_left_once(void **state)
{
    static const struct {
        int64_t planned_offset;
        struct end_progress now;
        enum end_action action;
    } cases[] = {
        {100, {.end_offset = 0}, END_LEAVE_GAP},
        {100, {.end_offset = 10, .has_source = true}, END_LEAVE_GAP},
        {100, {.end_offset = 100}, END_GO_ON},
        {100, {.end_offset = 100, .read_offset = 101}, END_LEAVE_GAP},
        {100, {.end_offset = 110}, END_LEAVE_GAP},
        {0, {.end_offset = 0}, END_LEAVE_GAP},
        {END_PLAN_UNLISTED, {.end_offset = 0}, END_GO_ON},
        {END_PLAN_UNLISTED, {.end_offset = 10}, END_LEAVE_GAP},
        {-1, {.end_offset = 99, .gap_end = 100, .has_source = true}, END_LEAVE_GAP},
        {100, {.end_offset = 200, .gap_end = 200}, END_GO_ON},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct end_evidence found = {.planned_offset = cases[i].planned_offset,
                                           .is_marked_unknown = true};

        assert_int_equal(end_decide(&found, cases[i].now).action, cases[i].action);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_input_gets_the_action_of_its_row),
                                       cmocka_unit_test(a_planned_or_begun_gap_is_left_once)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
