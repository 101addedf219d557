/* Describes a group and its members, for any group protocol. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_GROUP_VIEW_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_GROUP_VIEW_H

#include "broker/services/http/http_call.h"
#include "protocol/error_codes.h"

struct member_part {
    struct str topic;
    int32_t partition;
};

struct member_view {
    struct str id;
    struct str client_id;
    struct str host;
    struct str process;            /* only in a streams group */
    struct assigned_topic *topics; /* a list */
    int32_t part_count;            /* of all topics */
};

struct partition_owner {
    struct member_part part;
    const struct member_view *member;
};

/* The strings and arrays are in the call's arena. */
struct group_view {
    struct str name;
    struct str protocol; /* "classic", "consumer", "share" or "streams" */
    struct str state;    /* Kafka's name: "Stable", "Empty", ... */
    enum kafka_error error;
    struct str error_text;
    struct member_view *members;
    int32_t member_count;
    struct partition_owner *owners; /* sorted; set by group_view_find_readers */
    size_t owner_count;
    const struct described_task *tasks; /* NULL unless it is a streams group */
    size_t task_count;
};

/* `protocol` is the group's type from ListGroups. If it is null, the group's coordinator is asked for it.
 * Returns false, and ends the call, if a request fails. */
bool group_view_read(struct http_call *call, struct str group, struct str protocol, struct group_view *ret);
/* Builds the index for group_view_reader; call it once. Returns false, and ends the call, if out of
 * memory. */
bool group_view_find_readers(struct http_call *call, struct group_view *view);
/* Returns a member to which the partition is assigned, or NULL. */
const struct member_view *group_view_reader(const struct group_view *view, struct str topic,
                                            int32_t partition);

#endif
