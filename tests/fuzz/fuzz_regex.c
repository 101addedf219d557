/* Subscription patterns: an accepted pattern must match any topic name safely and within its limits.
 *
 * Input: the pattern, a newline, topic names separated by spaces. */
#include "common/bug.h"
#include "common/text/regex.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str left = str_of_bytes(data, size);
    const char *newline = size == 0 ? NULL : memchr(left.at, '\n', left.length);
    char error[REGEX_ERROR_BYTES] = "";
    struct regex *regex = NULL;
    enum pst_status status;

    if (newline == NULL)
        return 0;
    status = regex_new(str_of_bytes(left.at, (size_t)(newline - left.at)), &regex, error);
    BUG_ON(status == PST_INVALID && error[0] == 0);
    if (status != PST_OK)
        return 0;
    left = str_of_bytes(newline + 1, left.length - (size_t)(newline + 1 - left.at));
    for (int names = 0; names < 8 && left.length > 0; names++) {
        const char *blank = memchr(left.at, ' ', left.length);
        size_t length = blank == NULL ? left.length : (size_t)(blank - left.at);
        char name[249]; /* a topic name's maximum length; holds only legal characters */
        size_t count = 0;

        for (size_t i = 0; i < length && count < sizeof name; i++)
            name[count++] = (char)((unsigned char)left.at[i] < 0x80 ? left.at[i] : '-');
        status = regex_match(regex, str_of_bytes(name, count));
        BUG_ON(status != PST_OK && status != PST_NOT_FOUND && status != PST_FULL);
        left = str_of_bytes(left.at + length, left.length - length);
        if (left.length > 0)
            left = str_of_bytes(left.at + 1, left.length - 1);
    }
    regex_free(regex);
    return 0;
}
