/* One request to the registry's REST API, and what its operations share.
 *
 * An operation reads one state, writes the response, and adds the records of its change, if it has one. It
 * has no other effect, because it runs again if the state turns out to be old. A function that returns false
 * or NULL has set the error, unless its comment says otherwise. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_CALL_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_CALL_H

#include "broker/services/http/http_call.h"
#include "broker/services/schemas/schema_records.h"
#include "protocol/acl.h"

#define SCHEMA_MESSAGE_BYTES (16u << 10)
#define GLOBAL_SUBJECT       STR_LITERAL("")

/* Confluent's codes. The HTTP status is the first three digits. */
enum schema_error {
    SR_OK = 0,
    SR_BAD_REQUEST = 400,
    SR_NO_PATH = 404,
    SR_INCOMPATIBLE = 409,
    SR_DENIED = 40301,
    SR_NO_SUBJECT = 40401,
    SR_NO_VERSION = 40402,
    SR_NO_SCHEMA = 40403,
    SR_SUBJECT_DELETED = 40404,
    SR_SUBJECT_NOT_DELETED = 40405,
    SR_VERSION_DELETED = 40406,
    SR_VERSION_NOT_DELETED = 40407,
    SR_NO_CONFIG = 40408,
    SR_NO_MODE = 40409,
    SR_BAD_SCHEMA = 42201,
    SR_BAD_VERSION = 42202,
    SR_BAD_CONFIG = 42203,
    SR_BAD_MODE = 42204,
    SR_NOT_PERMITTED = 42205,
    SR_REFERENCED = 42206,
    SR_OTHER_ID = 42207,
    SR_BAD_SUBJECT = 42208,
    SR_TOO_LARGE = 42209,
    SR_STORE_FAILED = 50001,
    SR_TIMED_OUT = 50002,
    SR_NO_LEADER = 50004,
};

/* A change, for the audit log. */
struct schema_note {
    const char *event; /* NULL: the call has no change of its own */
    struct str subject;
    char details[96];
    struct schema_note *next; /* the changes of a batch */
};

struct schema_call {
    struct http_call *http; /* for the user and the broker's parts */
    enum http_method method;
    struct arena *arena;
    const struct str *values; /* of the path */
    const struct http_query *query;
    struct str subject; /* of the path, or GLOBAL_SUBJECT */
    struct str body;    /* a JSON object, or null */
    int64_t begun_us;
    bool must_be_quick; /* outside the user's share of the threads; a failure is repeated there */
    struct schema_state *state;
    const struct parsed_schema *offered; /* the schema that is to become a new version, or NULL */
    struct hashmap *needed;              /* private to schema_access.c */
    struct candidate *candidate;         /* work that a second run need not repeat */

    /* out */
    struct buf *response;
    enum schema_error error;
    struct schema_records records;
    struct schema_note note;
    bool has_deletion; /* so the call must not run again if its records may have been stored */
};

/* Replaces the response by an error. Always returns false. */
bool schema_fail(struct schema_call *call, enum schema_error error, const char *format, ...)
    PRINTF_LIKE(3, 4);
bool schema_fail_for_memory(struct schema_call *call);
int schema_http_status(enum schema_error error);
/* Describes the change for the audit log. The details must hold no text of the user. */
void schema_note_change(struct schema_call *call, const char *event, const char *format, ...)
    PRINTF_LIKE(3, 4);

static inline bool schema_has_change(const struct schema_call *call)
{
    return call->error == SR_OK && (call->records.builder != NULL || call->records.status != PST_OK);
}

bool schema_flag(const struct schema_call *call, const char *name); /* sets no error */
/* Removes ":.:", which names the default context. */
struct str schema_plain_subject(struct str subject);

/* Returns the versions of the path's subject, if it has any. */
const struct version_list *schema_path_subject(struct schema_call *call, bool with_deleted);
/* Reads the path's version as a number, or -1 for the latest. */
bool schema_path_number(struct schema_call *call, int32_t *ret);
const struct schema_version *schema_path_version(struct schema_call *call, bool with_deleted);

#endif
