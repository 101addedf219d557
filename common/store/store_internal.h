/* What the kinds of stores share. store.c checks the keys and counts the calls. */
#ifndef PENSTOCK_COMMON_STORE_STORE_INTERNAL_H
#define PENSTOCK_COMMON_STORE_STORE_INTERNAL_H

#include "common/meter/token_bucket.h"
#include "common/store/store.h"

#include <pthread.h>
#include <stdatomic.h>

#define STORE_PIECE_BYTES                                                                                    \
    (256 * 1024)                     /* transfers move this much at a time, which stays in the CPU's cache */
#define STORE_UPLOADS_DIR ".uploads" /* see directory.c; no key begins with it */

struct store_driver {
    const char *scheme;
    /* `location` is the URL after the scheme. `open` sets store->state, and `close` follows even if
     * it fails. */
    enum pst_status (*check)(const char *location, const struct store_settings *settings,
                             struct store_error *error);
    enum pst_status (*open)(struct store *store, const char *location, const struct store_settings *settings,
                            struct store_error *error);
    void (*close)(struct store *store);
    enum pst_status (*put)(struct store *store, const char *key, const struct store_body *body,
                           struct store_error *error);
    enum pst_status (*get)(struct store *store, const char *key, struct store_download *download,
                           struct store_error *error);
    enum pst_status (*list)(struct store *store, const struct store_listing *listing,
                            struct store_error *error);
    enum pst_status (*sync)(struct store *store, const char *prefix, struct store_error *error); /* or NULL */
    enum pst_status (*remove)(struct store *store, const char *key, struct store_error *error);
    enum pst_status (*clear_uploads)(struct store *store, struct store_error *error); /* or NULL */
};

extern const struct store_driver directory_driver;
extern const struct store_driver s3_driver;

/* The uploads or the downloads. */
struct store_flow {
    _Atomic int64_t rate; /* bytes per second */
    _Atomic uint64_t bytes;
    struct token_bucket tokens; /* under the store's lock */
};

struct store {
    const struct store_driver *driver;
    void *state;
    const struct file_ops *files;
    bool is_read_only;
    int64_t patience_ms;
    void (*on_delay)(const void *context, const struct store_error *error);
    const void *context;
    bool (*pause)(struct store *store, int64_t duration_ms); /* between attempts; tests replace store_sleep */
    atomic_bool has_versions;
    atomic_bool is_cancelled;
    int cancel_fd; /* readable once the store is cancelled */
    pthread_mutex_t lock;
    struct store_flow up;
    struct store_flow down;
    _Atomic uint64_t calls[STORE_CALL_COUNT];
    _Atomic uint64_t failures[STORE_CALL_COUNT];
    _Atomic uint64_t retries;
    char url[];
};

bool store_is_valid_key(struct str key);
/* Fails with the usual text and advice for a status. */
enum pst_status store_fail_with(struct store_error *error, enum pst_status status);
/* Passes an entry to the listing's visitor. */
enum pst_status store_visit(const struct store_listing *listing, const struct store_entry *entry,
                            struct store_error *error);

/* --- transfer.c --- */

int64_t store_now_ms(void); /* monotonic */
/* Returns false as soon as the store is cancelled. */
bool store_sleep(struct store *store, int64_t duration_ms);
/* Returns how many of the wanted bytes to move at once, so that the waits of store_pace stay short. */
size_t store_piece_bytes(const struct store_flow *flow, int64_t wanted_bytes);
/* Counts the bytes, and waits until the rate allows them. Returns PST_CLOSED if the store is cancelled. */
enum pst_status store_pace(struct store *store, struct store_flow *flow, size_t bytes,
                           struct store_error *error);

int64_t store_body_bytes(const struct store_body *body);
/* The range must lie within the body. */
enum pst_status store_body_read(const struct store_body *body, int64_t position, void *to, size_t length,
                                struct store_error *error);
/* Returns PST_CORRUPT if the body has a CRC other than this one. */
enum pst_status store_body_check(const struct store_body *body, uint32_t crc, struct store_error *error);

enum pst_status store_download_append(struct store *store, struct store_download *download, struct str bytes,
                                      struct store_error *error);
/* Discards what was received. */
void store_download_rewind(struct store_download *download);

#endif
