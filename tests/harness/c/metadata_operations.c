#include "tests/harness/c/metadata_operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct metadata_op op;
static unsigned sent, completed;

static void count_completion(struct metadata_op *done)
{
    assert_ptr_equal(done, &op);
    completed++;
}

struct metadata_op *metadata_op_new(void)
{
    assert_int_equal(completed, sent);
    sent++;
    memset(&op, 0x5a, sizeof op); /* the provider must set every other field */
    op.done = count_completion;
    return &op;
}

enum kafka_error metadata_op_error(void)
{
    assert_int_equal(completed, sent);
    return op.error;
}
