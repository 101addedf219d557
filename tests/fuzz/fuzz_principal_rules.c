/* ssl.principal.mapping.rules: accepted rules must map any subject safely and within their limits.
 *
 * Input: the rules, a newline, the subject of a certificate. */
#include "broker/core/names/principal_rules.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str all = str_of_bytes(data, size);
    const char *newline = size == 0 ? NULL : memchr(all.at, '\n', size);
    struct principal_rules *rules = NULL;
    struct buf reason, name;
    char *text;

    if (newline == NULL)
        return 0;
    text = str_dup(str_of_bytes(all.at, (size_t)(newline - all.at)));
    buf_init(&reason, 1000);
    buf_init(&name, 10000);
    if (text != NULL && principal_rules_new(text, &rules, &reason) == PST_OK) {
        enum pst_status status = principal_rules_apply(
            rules, str_of_bytes(newline + 1, (size_t)(all.at + size - newline - 1)), &name);

        BUG_ON(status == PST_OK && name.status != PST_OK);
    } else {
        BUG_ON(reason.length == 0);
    }
    principal_rules_free(rules);
    buf_free(&reason);
    buf_free(&name);
    free(text);
    return 0;
}
