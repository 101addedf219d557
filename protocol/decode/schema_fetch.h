/* Fetches one schema, with its references, from a Confluent-compatible registry, and parses it.
 *
 * Thread: any that may block. */
#ifndef PENSTOCK_PROTOCOL_DECODE_SCHEMA_FETCH_H
#define PENSTOCK_PROTOCOL_DECODE_SCHEMA_FETCH_H

#include "common/auth/tls_store.h"
#include "common/list.h"
#include "protocol/decode/avro.h"
#include "protocol/decode/base/schema.h"
#include "protocol/decode/protobuf/proto.h"

#define SCHEMA_TIMEOUT_MS     5000 /* the default of schema.registry.timeout.ms */
#define SCHEMA_TIMEOUT_MS_MAX 3600000
#define SCHEMA_PROBLEM_BYTES  320u
#define SCHEMA_ID_TEXT_BYTES  37u
#define SCHEMA_SUBJECT_BYTES  512u
#define SCHEMA_LATEST         (-1)

/* Every string may be NULL or "". */
struct registry_settings {
    const char *urls;      /* separated by commas; USER:PASSWORD@ may come before the host */
    const char *user_info; /* USER:PASSWORD */
    const char *token;
    int64_t timeout_ms; /* for a schema with all its references */
    struct tls_store trust;
    struct tls_store keys;
};

/* As in a record: 0 and an ID of 4 bytes, padded with zeros, or 1 and a GUID. */
struct schema_id {
    uint8_t bytes[17];
};

/* What a registry is asked for. It has no padding before `subject`, so that its bytes can be a key. */
struct schema_query {
    int32_t version; /* of the subject, or SCHEMA_LATEST; 0: the ID decides */
    struct schema_id id;
    bool is_for_encoding; /* only then is a JSON Schema parsed */
    bool wants_subjects;  /* the registry is also asked which subjects have the ID */
    /* IDs are unique only within a context, which the registry finds by the subject. May be empty. */
    char subject[SCHEMA_SUBJECT_BYTES];
};

/* A schema, or the reason why there is none. Immutable, except for the cache's fields. */
struct schema {
    struct schema_query query;
    struct schema_id id;
    enum schema_kind kind;
    const struct avro_schema *avro;
    const struct proto_schema *proto;
    const struct json_schema *json;
    const struct str *subjects; /* with wants_subjects; none if the registry does not tell */
    size_t subject_count;
    struct arena *arena;                /* holds them; may be NULL */
    char problem[SCHEMA_PROBLEM_BYTES]; /* names no URL and no login */
    bool is_url_wrong;   /* it is SCHEMA_UNKNOWN, but the status 404 had no error code of a registry */
    bool is_unsupported; /* the registry has sent it, but it is too large or cannot be parsed */

    /* the cache's */
    _Atomic unsigned references;
    struct list link;
    int64_t expires_us;
};

static inline bool schema_is_usable(const struct schema *schema)
{
    return schema->kind < SCHEMA_UNKNOWN;
}

/* Writes the number or the GUID. */
void schema_id_format(const struct schema_id *id, char text[SCHEMA_ID_TEXT_BYTES]);

/* Checks the URLs, the timeout and the login, and with `reads_stores` also the TLS files. Returns PST_INVALID
 * with a `reason` that quotes neither. */
MUST_CHECK enum pst_status registry_settings_check(const struct registry_settings *settings,
                                                   bool reads_stores, struct buf *reason);
/* Fills `schema`, which is zero but for its query, whatever happens. The caller frees its arena. */
void schema_fetch(const struct registry_settings *settings, struct schema *schema);

#define SCHEMA_RESPONSE_TOO_LONG (-1)

/* Gets the body of a path below the registry's URL. Returns the HTTP status, SCHEMA_RESPONSE_TOO_LONG, or 0
 * after appending to `reason`. With 403 it appends the proxy_note of http_client.h. */
typedef int (*schema_get_fn)(void *arg, const char *path, struct buf *body, struct buf *reason);
/* The part of schema_fetch that needs no network. */
void schema_load(schema_get_fn get, void *arg, struct schema *schema);

/* Sends any request, and returns as a schema_get_fn does. `json` may be null. The next URL gets the request
 * too if one fails, so it must be safe to repeat. */
int schema_registry_send(const struct registry_settings *settings, const char *method, const char *path,
                         struct str json, struct buf *body, struct buf *reason);
/* Escapes a subject for a URL. Returns NULL if it is too long, or the arena is full. */
const char *schema_subject_escape(struct arena *arena, struct str subject);

#endif
