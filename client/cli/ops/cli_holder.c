#include "client/cli/ops/cli_holder.h"

#include "client/cli/core/print.h"

#include <stdlib.h>

void cli_print_holder(const struct cli *cli, FILE *out, const struct txn_holder *holder, const char *format,
                      ...)
{
    char *flags = NULL;
    size_t length;
    FILE *stream;
    va_list arguments;
    struct buf text;

    if (!holder_exists(holder))
        return;
    stream = open_memstream(&flags, &length);
    if (stream != NULL) {
        cli_print_cluster_flags(cli, stream);
        fclose(stream);
    }
    va_start(arguments, format);
    cli_vprintf(out, format, arguments);
    va_end(arguments);
    buf_init(&text, HOLDER_TEXT_BYTES_MAX);
    holder_describe(holder, flags != NULL ? flags : "", &text);
    cli_printf(out, "%.*s\n", STR_FORMAT(buf_view(&text)));
    buf_free(&text);
    free(flags);
}
