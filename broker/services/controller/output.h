/* Turns what the controller prints into log events of this process. Thread: the owner's. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_OUTPUT_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_OUTPUT_H

#include "common/os/logger.h"
#include "common/str.h"

#define CONTROLLER_LINE_BYTES_MAX 2048u /* the rest of a longer line is dropped */

/* Begins zeroed, but for `prefix`. */
struct controller_output {
    /* A random text with which the controller begins each message. A client's text may contain line breaks,
     * so no other line is believed. */
    const char *prefix;
    char line[CONTROLLER_LINE_BYTES_MAX];
    size_t length;
    bool is_erasing;  /* Kafka has said that it empties a segment of its log */
    bool is_stopping; /* the owner has asked the controller to stop */
    bool has_level;
    enum logger_level level; /* of the last message, which an exception's lines continue */
};

/* Takes the next bytes, and logs each complete line as controller.log. */
void controller_output_take(struct controller_output *output, struct str bytes);

#endif
