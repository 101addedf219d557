/* What handlers of the JSON API have in common: parameters, permissions, and lists that are read by the page.
 *
 * Thread: the handler's.  Where a function returns false the call has ended, with a problem that says why. */
#ifndef PENSTOCK_BROKER_HTTP_API_READ_H
#define PENSTOCK_BROKER_HTTP_API_READ_H

#include "broker/http/http_call.h"
#include "common/text/json_reader.h"
#include "protocol/acl.h"

#include <stdint.h>

struct metadata_image;

#define API_JSON      "application/json"
#define API_LIMIT     100
#define API_LIMIT_MAX 1000

/* ---- parameters ---- */

/* A whole number from the query; `initial` where it is not there or empty. */
bool api_number(struct http_call *call, const char *name, int64_t initial, int64_t min, int64_t max,
                int64_t *ret);
/* Of a segment of the path: 404 where it is no number. */
bool api_segment_number(struct http_call *call, unsigned index, int64_t max, int64_t *ret);
/* Whether the query has the name with 1 or true. */
bool api_flag(const struct http_call *call, const char *name);

/* ---- bodies: an object, read with common/text/json_reader.h ---- */

struct json_reader api_body(const struct http_call *call);
/* 400 where something was met that is not expected there. */
bool api_body_end(struct http_call *call, struct json_reader *reader);
/* The whole body where it has one member, a text; `missing` says what it is for. */
bool api_body_text(struct http_call *call, const char *member, const char *missing, struct str *ret);
/* Notes it, for a name that the object does not have. */
void api_body_unknown(struct json_reader *reader);

/* The newest state of the cluster, valid until the call has ended.  NULL: out of memory, and it has. */
const struct metadata_image *api_image(struct http_call *call);

/* In a cluster, a change reaches this broker's metadata a moment after the controller has confirmed it. Waits
 * for up to API_CHANGE_WAIT_MS until `is_visible` says that it has; false: it has not.  Never ends the call.
 */
#define API_CHANGE_WAIT_MS 5000
bool api_await_change(const struct http_call *call,
                      bool (*is_visible)(const struct metadata_image *image, const void *arg),
                      const void *arg);

/* ---- permissions: those of Kafka's clients ---- */

/* For what is left out of an answer. */
bool api_may(const struct http_call *call, enum acl_operation operation, enum acl_resource resource,
             struct str name);
/* The cluster as a whole. */
bool api_may_cluster(const struct http_call *call, enum acl_operation operation);
/* Writes the audit line for a refusal. */
void api_audit_refusal(const struct http_call *call, enum acl_operation operation, enum acl_resource resource,
                       struct str name);
/* 403 and an audit line otherwise, whether there is such a thing or not. */
bool api_require(struct http_call *call, enum acl_operation operation, enum acl_resource resource,
                 struct str name);
bool api_require_cluster(struct http_call *call, enum acl_operation operation);

/* ---- lists ----
 *
 * By rank, the largest first, then by name.  A page begins after the last item of the one before, wherever
 * that is by then, so nothing is missed or doubled when others come and go. */

struct api_item {
    int64_t rank;
    struct str name; /* borrowed */
    const void *item;
};

struct api_list {
    struct api_item *items; /* in the call's arena */
    size_t count;           /* of all that were added */
    struct str find;        /* what the names must have in them; null: nothing */
    size_t limit;           /* of a page */
    /* after api_list_cut: the page */
    const struct api_item *page;
    size_t page_count;
    bool at_end; /* nothing comes after it */

    /* private */
    size_t capacity;
    bool ranked;
    bool continued;
    struct api_item after;
};

/* From `find`, `limit` and `after`.  `ranked`: items have ranks, which are then part of `after`. */
bool api_list_begin(struct http_call *call, bool ranked, struct api_list *ret);
/* Whether the name has what is looked for in it; upper and lower case are the same. */
bool api_list_wants(const struct api_list *list, struct str name);
/* False: out of memory, and the call has not ended. */
bool api_list_add(struct http_call *call, struct api_list *list, int64_t rank, struct str name,
                  const void *item);
void api_list_cut(struct api_list *list);
/* Opens the answer's object with `total` and `next`. */
void api_list_open(struct http_call *call, const struct api_list *list);
/* Closes it and ends the call. */
void api_list_end(struct http_call *call);

/* Ends the call with the answer, 200. */
void api_respond(struct http_call *call);
void api_no_memory(struct http_call *call);

#endif
