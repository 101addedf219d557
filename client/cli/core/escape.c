#include "client/cli/core/escape.h"

#include "common/hex.h"

#include <stdlib.h>

size_t escape_read(const char *at, char *ret)
{
    static const char names[] = "nrt0\\", bytes[] = "\n\r\t\0\\";
    const char *found = at[1] == '\0' ? NULL : strchr(names, at[1]);

    if (at[1] == 'x' && hex_digit_value(at[2]) >= 0 && hex_digit_value(at[3]) >= 0) {
        *ret = (char)(hex_digit_value(at[2]) << 4 | hex_digit_value(at[3]));
        return 4;
    }
    *ret = found == NULL ? '\\' : bytes[found - names];
    return found == NULL ? 1 : 2;
}

struct str escape_expand(const char *text)
{
    char *copy = malloc(strlen(text) + 1), *to = copy;

    while (copy != NULL && *text != '\0') {
        if (*text == '\\')
            text += escape_read(text, to++);
        else
            *to++ = *text++;
    }
    return str_of_bytes(copy, (size_t)(to - copy));
}
