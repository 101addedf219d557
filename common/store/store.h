/* An object store: a bucket of S3 or a directory.
 *
 * Keys are relative to the store's URL. Slashes separate their parts, and no part may be empty, "." or
 * "..". Any number of threads may use a store at once. The calls that
 * take a store_error block, and repeat a request after a temporary failure. They fill the error
 * whenever they fail, and return:
 *
 *   PST_NOT_FOUND      the store works, and lacks the object; never for a missing bucket or directory
 *   PST_OUT_OF_RANGE   the object ends before the requested range does
 *   PST_FULL           the object does not fit into the caller's buffer
 *   PST_CORRUPT        the bytes of a put do not match its CRC, or its file is too short
 *   PST_DENIED         the credentials are missing or refused, or the store was opened only for reading
 *   PST_CLOSED         after store_cancel, or for a body that was withdrawn
 *   another status     such as PST_IO or PST_TIMEOUT, for all else. It says nothing about a log's disk. */
#ifndef PENSTOCK_COMMON_STORE_STORE_H
#define PENSTOCK_COMMON_STORE_STORE_H

#include "common/buf.h"

#define STORE_KEY_MAX 1024 /* bytes, including the URL's prefix */
#define STORE_TO_END  (-1)

struct file_ops;
struct store;
struct store_error;

/* A NULL, empty or zero field means the default. Each is described at its option, penstock.tier.*. */
struct store_settings {
    const char *url;
    const char *endpoint;
    const char *region;
    const char *access_key_id;
    const char *secret_access_key;
    const char *ca_file;
    bool asks_instance_metadata;
    int64_t timeout_ms;
    const struct file_ops *files; /* writes the downloads, and the files of a directory */
    bool is_read_only;
    /* A request gets four attempts. Once the server has responded to anything, it gets more for this long. */
    int64_t patience_ms;
    /* Is called on a request's thread before its fifth attempt. May be NULL. */
    void (*on_delay)(const void *context, const struct store_error *error);
    const void *context;
};

/* S3's code for an object in an archive storage class. The error's text has it. */
#define STORE_ARCHIVED_CODE "InvalidObjectState"

struct store_error {
    enum pst_status status;
    char text[640];     /* what failed and why; printable ASCII, without secrets or a final period */
    const char *advice; /* what to do next; static, never NULL, without a final period */
};

/* Fills the error, and returns `status`. Also for callers that find fault with an object. */
enum pst_status store_fail(struct store_error *error, enum pst_status status, const char *advice,
                           const char *format, ...) PRINTF_LIKE(4, 5);

/* Checks only the form of the settings. Returns PST_INVALID. */
MUST_CHECK enum pst_status store_check_settings(const struct store_settings *settings,
                                                struct store_error *error);
/* Copies the settings. Sends no request, so it succeeds while the store is down. Returns PST_INVALID for bad
 * settings, and PST_UNSUPPORTED if S3 is asked for and libcurl cannot be loaded. */
MUST_CHECK enum pst_status store_open(const struct store_settings *settings, struct store **ret,
                                      struct store_error *error);
/* Makes all running and later calls fail soon. Does not wait for them. */
void store_cancel(struct store *store);
/* No call may be running. Accepts NULL. */
void store_close(struct store *store);
const char *store_url(const struct store *store);
/* Whether a downloaded object has had a version. A deletion then may leave the object's old
 * versions behind. */
bool store_has_versions(const struct store *store);

/* The content of an object: a range of a file, and then bytes from memory. Either may be empty. */
struct store_body {
    int fd; /* borrowed; its file position is not used */
    int64_t position;
    int64_t file_bytes;
    struct str tail;
    bool has_crc;
    uint32_t crc;                     /* CRC-32C of the whole content; it saves a pass over the file */
    const _Atomic bool *is_withdrawn; /* may be NULL; once it is true, no more bytes are sent */
};

/* Stores the whole object durably, and replaces one with the same key. After a failure the object may exist
 * or appear later, but never in part. */
MUST_CHECK enum pst_status store_put(struct store *store, const char *key, const struct store_body *body,
                                     struct store_error *error);
MUST_CHECK enum pst_status store_put_bytes(struct store *store, const char *key, struct str bytes,
                                           struct store_error *error);

struct store_download {
    int64_t position;    /* in the object */
    int64_t length;      /* exactly this many bytes, or STORE_TO_END */
    struct buf *buf;     /* the bytes are appended to it; if NULL, they go to `fd` */
    int fd;              /* is neither truncated nor synced; -1 discards the bytes */
    int64_t fd_position; /* where the bytes go */
    bool is_unmetered;   /* it neither waits for the readers' rate limit, nor counts as their progress */
    bool may_be_absent;  /* PST_NOT_FOUND then does not count as a failure */
    /* Results. The store cannot tell a flipped bit, so the caller must compare the CRC. */
    int64_t received_bytes;
    uint32_t crc; /* CRC-32C */
};

MUST_CHECK enum pst_status store_get(struct store *store, const char *key, struct store_download *download,
                                     struct store_error *error);
/* Appends a range of the object to `to`. */
MUST_CHECK enum pst_status store_get_bytes(struct store *store, const char *key, int64_t position,
                                           int64_t length, struct buf *to, struct store_error *error);

struct store_entry {
    struct str key; /* the whole key, NUL-terminated; valid during the visit */
    bool is_folder; /* then the key ends with a slash, and the rest is 0 */
    int64_t size_bytes;
    int64_t modified_ms; /* by the store's wall clock */
    bool is_archived;    /* its storage class allows no download until the object has been retrieved */
};

struct store_listing {
    const char *prefix; /* of the keys; may be empty, and need not end with a slash */
    /* Only keys greater than this whole key; may be NULL. A server with another order may leave out some of
     * them, unless an earlier listing has revealed that order. */
    const char *after;
    bool is_shallow; /* keys with a slash after the prefix appear as one folder each, which may be empty */
    /* May call the store. PST_EOF ends the listing with PST_OK; any other failure ends it with itself. */
    enum pst_status (*visit)(void *context, const struct store_entry *entry);
    void *context;
};

/* Visits each key once, in ascending order of bytes, whatever the server's order is. The listing of a bucket
 * is therefore in memory before the first visit. After a failure, only the first keys were visited. */
MUST_CHECK enum pst_status store_list(struct store *store, const struct store_listing *listing,
                                      struct store_error *error);

/* Makes the objects that a listing of this folder has shown durable. A directory shows an object before its
 * put has synced it, and also if that fails. The prefix ends with a slash. Sends no request to S3. */
MUST_CHECK enum pst_status store_sync(struct store *store, const char *prefix, struct store_error *error);

/* Also succeeds if there is no such object. */
MUST_CHECK enum pst_status store_delete(struct store *store, const char *key, struct store_error *error);

/* Durably removes what unfinished puts of any process have written, which no listing shows. A put that is
 * still running begins again. Sends no request to S3. */
MUST_CHECK enum pst_status store_clear_uploads(struct store *store, struct store_error *error);

/* Limits all transfers together, in bytes per second. INT64_MAX, the default, means no limit. Cheap. */
void store_set_rates(struct store *store, int64_t upload_rate, int64_t download_rate);

enum store_call { STORE_PUT, STORE_GET, STORE_LIST, STORE_DELETE, STORE_CALL_COUNT };

/* Totals since store_open. */
struct store_counters {
    uint64_t calls[STORE_CALL_COUNT];
    uint64_t failures[STORE_CALL_COUNT]; /* calls that failed, except with PST_CLOSED */
    uint64_t retries;                    /* requests that were repeated */
    uint64_t uploaded_bytes;
    uint64_t downloaded_bytes;
};

void store_counters(struct store *store, struct store_counters *ret);
/* Returns "put", "get", "list" or "delete". */
const char *store_call_name(enum store_call call);

#endif
