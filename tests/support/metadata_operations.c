#include "tests/support/metadata_operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct metadata_intent intent;
static unsigned sent, answered;

static void count_answer(struct metadata_intent *done)
{
    assert_ptr_equal(done, &intent);
    answered++;
}

struct metadata_intent *intent_new(void)
{
    assert_int_equal(answered, sent);
    sent++;
    memset(&intent, 0x5a, sizeof intent); /* the provider must set every other field */
    intent.done = count_answer;
    return &intent;
}

int16_t intent_error(void)
{
    assert_int_equal(answered, sent);
    return intent.error;
}
