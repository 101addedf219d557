#include "common/http/http_basic.h"

#include "common/base64.h"
#include "common/hex.h"

struct str http_login_in_url(struct str url)
{
    const char *slashes = memmem(url.at, url.length, "://", 3);
    const char *sign = memrchr(url.at, '@', url.length);

    return slashes == NULL || sign == NULL || sign < slashes
               ? str_null()
               : str_of_bytes(slashes + 3, (size_t)(sign - slashes - 3));
}

void http_append_basic(struct buf *to, const char *header, struct str login, bool is_escaped)
{
    uint8_t group[3];
    size_t count = 0;
    char four[4];

    buf_printf(to, "%s: Basic ", header);
    for (size_t i = 0; i < login.length; i++) {
        group[count++] = (uint8_t)login.at[i];
        if (is_escaped && login.at[i] == '%' && i + 2 < login.length &&
            hex_digit_value(login.at[i + 1]) >= 0 && hex_digit_value(login.at[i + 2]) >= 0) {
            group[count - 1] =
                (uint8_t)(hex_digit_value(login.at[i + 1]) * 16 + hex_digit_value(login.at[i + 2]));
            i += 2;
        }
        if (count == 3 || i + 1 == login.length) {
            base64_encode(group, count, four);
            buf_append(to, four, sizeof four);
            count = 0;
        }
    }
    buf_append_text(to, "\r\n");
}
