/* A connection to an in-process broker, for fuzz targets. It sends arbitrary frames, and checks that every
 * response is well-formed and belongs to a request. Any failure aborts the program. */
#ifndef PENSTOCK_TESTS_SUPPORT_TALK_H
#define PENSTOCK_TESTS_SUPPORT_TALK_H

#include "common/str.h"

#include <stdint.h>

#define TALK_FRAMES_MAX 64u

struct talk_exchange {
    int16_t key;
    int16_t version;
    int32_t correlation_id;
};

struct talk {
    int fd;
    struct talk_exchange sent[TALK_FRAMES_MAX];
    unsigned sent_count;
    unsigned matched_count; /* index in `sent` of the next request to match */
};

/* Connects to 127.0.0.1.  The caller closes `fd`. */
struct talk talk_open(uint16_t port);
/* Return false if the broker has closed the connection. */
bool talk_send_bytes(struct talk *talk, const void *bytes, size_t length);
bool talk_send_frame(struct talk *talk, struct str frame);
/* Checks responses until all have arrived, or until none arrives for a short time. */
void talk_take_responses(struct talk *talk);
/* Sends a struct of the API's request schema, and waits for the response. Returns false if that has an error
 * code. */
bool talk_ask(struct talk *talk, int16_t key, int16_t version, const void *request);
/* Like talk_ask, but the response must have no error code. */
void talk_round_trip(struct talk *talk, int16_t key, int16_t version, const void *request);
/* Creates the topic "topic" with two partitions. */
void talk_create_topic(struct talk *talk);
/* Returns whether any request may have changed broker state that affects the next input. */
bool talk_changes_much(const struct talk *talk);

#endif
