#include "client/cli/core/json_line.h"

#include "common/base64.h"
#include "common/utf8.h"

#include <stdlib.h>

#define LINE_BYTES_MAX (SIZE_MAX / 4)

static struct buf line;
static int64_t line_stamp_ms; /* 0: none */

void json_lines_stamp(int64_t unix_ms)
{
    line_stamp_ms = unix_ms;
}

struct buf *json_line_begin(void)
{
    if (line.length_max == 0)
        buf_init(&line, LINE_BYTES_MAX);
    buf_reset(&line);
    json_open(&line, NULL, '{');
    if (line_stamp_ms != 0)
        json_put_number(&line, "time_ms", line_stamp_ms);
    return &line;
}

struct str json_line_finish(void)
{
    buf_append(&line, "}\n", 2);
    if (line.status != PST_OK) {
        fputs("penstock: out of memory\n", stderr);
        exit(EXIT_FAILURE);
    }
    return buf_view(&line);
}

void json_line_end(FILE *out)
{
    struct str text = json_line_finish();

    fwrite(text.at, 1, text.length, out);
}

void json_put_fixed(struct buf *to, const char *name, double value, int decimals)
{
    json_put_name(to, str_of(name));
    buf_printf(to, "%.*f", decimals, value);
}

void json_put_base64(struct buf *to, const char *name, struct str bytes)
{
    if (str_is_null(bytes)) {
        json_put_null(to, name);
        return;
    }
    json_open(to, name, '"'); /* base64 needs no escapes */
    base64_append(to, bytes);
    json_close(to, '"');
}

void json_put_lossless(struct buf *to, const char *name, struct str bytes)
{
    char second[64];

    json_put_text(to, name, bytes);
    if (utf8_is_valid(bytes))
        return;
    snprintf(second, sizeof second, "%s_base64", name);
    json_put_base64(to, second, bytes);
}
