/* sasl.kerberos.principal.to.local.rules: accepted rules give a simple name or none, within their limits.
 *
 * Input: the rules, a newline, a principal. */
#include "broker/core/names/kerberos_rules.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str principal = str_of_bytes(data, size), line;
    struct kerberos_rules *rules = NULL;
    struct buf reason, user;
    char *text;

    if (!str_next_part(&principal, '\n', &line) || str_is_null(principal))
        return 0;
    text = str_dup(line);
    BUG_ON(text == NULL);
    buf_init(&reason, 1000);
    buf_init(&user, 4096);
    if (kerberos_rules_new(text, &rules, &reason) != PST_OK)
        BUG_ON(reason.length == 0);
    else if (kerberos_rules_apply(rules, STR_LITERAL("REALM.COM"), principal, &user) == PST_OK)
        BUG_ON(user.length == 0 || memchr(user.at, '/', user.length) != NULL ||
               memchr(user.at, '@', user.length) != NULL);
    kerberos_rules_free(rules);
    buf_free(&reason);
    buf_free(&user);
    free(text);
    return 0;
}
