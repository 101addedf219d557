/* A commit that waits to be sent. */
#include "client/consumer/group_client.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void a_commit_owns_its_strings(void **state)
{
    char text[] = "abc";
    struct pst_commit commits[] = {{.topic = text, .metadata = text + 1}, {.topic = text + 2, .offset = 7}};
    struct pending_commit *pending = pending_commit_new(commits, 2);

    (void)state;
    memset(text, 0, sizeof text);
    assert_string_equal(pending->commits[0].topic, "abc");
    assert_string_equal(pending->commits[0].metadata, "bc");
    assert_string_equal(pending->commits[1].topic, "c");
    assert_null(pending->commits[1].metadata);
    assert_int_equal(pending->commits[1].offset, 7);
    pending_commit_free(pending);
}

/* cmocka reports a crash as a failure. */
static void the_result_of_a_failed_allocation_can_be_freed(void **state)
{
    (void)state;
    pending_commit_free(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_commit_owns_its_strings),
        cmocka_unit_test(the_result_of_a_failed_allocation_can_be_freed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
