/* A group and its members, of either protocol.  Thread: the handler's. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_GROUP_VIEW_H
#define PENSTOCK_BROKER_ADMIN_REST_GROUP_VIEW_H

#include "broker/http/http_call.h"

struct member_part {
    struct str topic;
    int32_t partition;
};

struct member_view {
    struct str id;
    struct str client_id;
    struct str host;
    struct member_part *parts; /* that it has */
    int32_t part_count;
};

struct group_reading {
    struct member_part part;
    const struct member_view *member;
};

/* Texts and arrays are in the call's arena. */
struct group_view {
    struct str name;
    struct str protocol; /* "classic", "consumer" */
    struct str state;    /* Kafka's: "Stable", "Empty", ... */
    int16_t error;
    struct str error_text;
    struct member_view *members;
    int32_t member_count;
    struct group_reading *readings; /* after group_view_find_readers, sorted */
    size_t reading_count;
};

/* `protocol` null: whichever it is.  False: there was no answer, and the call has ended. */
bool group_view_read(struct http_call *call, struct str group, struct str protocol, struct group_view *ret);
/* Once, before group_view_reader.  False: out of memory, and the call has ended. */
bool group_view_find_readers(struct http_call *call, struct group_view *view);
/* Who reads a partition; NULL: nobody. */
const struct member_view *group_view_reader(const struct group_view *view, struct str topic,
                                            int32_t partition);

#endif
