/* Helpers for the handlers of the JSON API: parameters, bodies, permissions and paged lists.
 *
 * Thread: the handler's. Unless its comment says otherwise, a function that returns false has ended the
 * call with an error response. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_API_READ_H
#define PENSTOCK_BROKER_SERVICES_HTTP_API_READ_H

#include "broker/services/http/http_call.h"
#include "common/json/json_reader.h"
#include "protocol/acl.h"

#include <stdint.h>

struct metadata_image;

#define API_JSON      "application/json"
#define API_LIMIT     100
#define API_LIMIT_MAX 1000

/* ---- parameters ---- */

/* Reads an integer from the query. Uses `initial` if the parameter is missing or empty. */
bool api_number(struct http_call *call, const char *name, int64_t initial, int64_t min, int64_t max,
                int64_t *ret);
/* Reads an integer from a path segment. Responds with 404 if it is not a number from 0 to `max`. */
bool api_segment_number(struct http_call *call, unsigned index, int64_t max, int64_t *ret);
/* Returns whether the query parameter is "1" or "true". Never ends the call. */
bool api_flag(const struct http_call *call, const char *name);

/* ---- request bodies: a JSON object, read with common/json/json_reader.h ---- */

/* Call it once, because reading decodes the call's own copy of the body in place. Never ends the call. */
struct json_item api_body(struct http_call *call);
/* Responds with 400 if reading the body has failed. The response names the wrong field. */
bool api_body_end(struct http_call *call);
/* Reads a body that has a single string field. `missing` is the error message if the field is absent. */
bool api_body_text(struct http_call *call, const char *member, const char *missing, struct str *ret);

/* Returns the current metadata image, which stays valid until the call ends. Returns NULL, and ends the
 * call, if out of memory. */
const struct metadata_image *api_image(struct http_call *call);

/* In a cluster, a change reaches this broker's metadata shortly after the controller has confirmed it.
 * Waits for up to API_CHANGE_WAIT_MS until `is_visible` returns true, and returns false if it does not.
 * Never ends the call. */
#define API_CHANGE_WAIT_MS 5000
bool api_await_change(const struct http_call *call,
                      bool (*is_visible)(const struct metadata_image *image, const void *arg),
                      const void *arg);

/* ---- permissions: the same ACLs as for Kafka clients ---- */

/* Checks a permission without ending the call or writing an audit line. Use it to filter a response. */
bool api_may(const struct http_call *call, enum acl_operation operation, enum acl_resource resource,
             struct str name);
/* Like api_may, for the cluster resource. */
bool api_may_cluster(const struct http_call *call, enum acl_operation operation);
/* Responds with 503 and returns false if the log cannot take the audit line of a change. */
bool api_require_audit(struct http_call *call);
/* Writes the audit line for a denied operation. */
void api_audit_refusal(const struct http_call *call, enum acl_operation operation, enum acl_resource resource,
                       struct str name);
/* Responds with 403 and writes an audit line if the operation is denied, whether or not the resource
 * exists. */
bool api_require(struct http_call *call, enum acl_operation operation, enum acl_resource resource,
                 struct str name);
bool api_require_cluster(struct http_call *call, enum acl_operation operation);

/* ---- paged lists ----
 *
 * Items are sorted by descending rank, then by name. A page starts after the last item of the previous
 * page, not at an index, so other items can come and go without any item being skipped or repeated. */

struct api_item {
    int64_t rank;
    struct str name; /* borrowed */
    const void *item;
};

struct api_list {
    struct api_item *items; /* in the call's arena */
    size_t count;           /* all items that were added */
    struct str find;        /* a substring that names must contain; null matches all */
    size_t limit;           /* the page size */
    /* the page, set by api_list_select_page */
    const struct api_item *page;
    size_t page_count;
    bool at_end; /* this is the last page */

    /* private */
    size_t capacity;
    bool ranked;
    bool continued;
    struct api_item after;
};

/* Reads the parameters `find`, `limit` and `after`. If `ranked`, `after` includes the item's rank. */
bool api_list_begin(struct http_call *call, bool ranked, struct api_list *ret);
/* Returns whether the name contains `find`, ignoring case. Never ends the call. */
bool api_list_wants(const struct api_list *list, struct str name);
/* Returns false if out of memory, without ending the call. */
bool api_list_add(struct http_call *call, struct api_list *list, int64_t rank, struct str name,
                  const void *item);
void api_list_select_page(struct api_list *list);
/* Opens the response's JSON object and writes `total` and `next`. */
void api_list_open(struct http_call *call, const struct api_list *list);
/* Closes the object and sends the response. */
void api_list_end(struct http_call *call);

/* Turns a setting's "7d" or "10GB" into a number. Other values stay as they are, for the broker to check.
 * Returns false, and ends the call, if the unit is wrong or memory runs out. */
bool api_convert_units(struct http_call *call, struct str setting, struct str *value);

/* Sends the response with status 200, which ends the call. */
void api_respond(struct http_call *call);
void api_no_memory(struct http_call *call);

#endif
