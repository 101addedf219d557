/* The console's page and its scripts, which hold no data: those are behind the JSON API. */
#ifndef PENSTOCK_BROKER_ADMIN_CONSOLE_CONSOLE_H
#define PENSTOCK_BROKER_ADMIN_CONSOLE_CONSOLE_H

#include <stddef.h>

struct http_call;

/* Made from broker/admin/console by make. */
struct console_file {
    const char *name;
    const char *etag;            /* changes with the content */
    const unsigned char *packed; /* by gzip */
    size_t packed_length;
};

extern const struct console_file console_files[];
extern const unsigned console_file_count;

void answer_console(struct http_call *call);
void answer_console_file(struct http_call *call);

#endif
