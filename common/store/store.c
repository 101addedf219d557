#include "common/os/file_ops.h"
#include "common/store/store_internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum pst_status store_fail(struct store_error *error, enum pst_status status, const char *advice,
                           const char *format, ...)
{
    struct store_error filled = {.status = status, .advice = advice}; /* an argument may be error->text */
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(filled.text, sizeof filled.text, format, arguments);
    va_end(arguments);
    for (char *at = filled.text; *at != '\0'; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    *error = filled;
    return status;
}

enum pst_status store_fail_with(struct store_error *error, enum pst_status status)
{
    static const char verify[] =
        "run `penstock bucket verify`, and check that no other program or lifecycle rule changes the store";

    switch (status) {
    case PST_NOT_FOUND:
        return store_fail(error, status, verify, "the object does not exist");
    case PST_OUT_OF_RANGE:
        return store_fail(error, status, verify, "the object is shorter than expected");
    case PST_FULL:
        return store_fail(error, status, verify, "the content is larger than expected");
    case PST_CLOSED:
        return store_fail(error, status, "start the program again to continue", "the program is stopping");
    case PST_NOMEM:
        return store_fail(error, status, "raise the limits on memory and open files", "%s",
                          pst_status_text(status));
    default:
        return store_fail(error, status, verify, "%s", pst_status_text(status));
    }
}

static const struct store_driver *driver_of(const char *url)
{
    if (str_starts_with(str_of(url), s3_driver.scheme))
        return &s3_driver;
    return str_starts_with(str_of(url), directory_driver.scheme) ? &directory_driver : NULL;
}

enum pst_status store_check_settings(const struct store_settings *settings, struct store_error *error)
{
    const struct store_driver *driver = driver_of(settings->url);

    if (driver == NULL)
        return store_fail(error, PST_INVALID, "write s3://BUCKET/PREFIX or file:///PATH",
                          "the store's URL has an unknown form");
    return driver->check(settings->url + strlen(driver->scheme), settings, error);
}

enum pst_status store_open(const struct store_settings *settings, struct store **ret,
                           struct store_error *error)
{
    enum pst_status status = store_check_settings(settings, error);
    struct store *store;

    if (status != PST_OK)
        return status;
    store = calloc(1, sizeof *store + strlen(settings->url) + 1);
    if (store == NULL)
        return store_fail_with(error, PST_NOMEM);
    strcpy(store->url, settings->url);
    store->driver = driver_of(store->url);
    store->files = settings->files != NULL ? settings->files : &posix_files;
    store->is_read_only = settings->is_read_only;
    store->patience_ms = settings->patience_ms;
    store->on_delay = settings->on_delay;
    store->context = settings->context;
    store->pause = store_sleep;
    pthread_mutex_init(&store->lock, NULL);
    store_set_rates(store, INT64_MAX, INT64_MAX);
    store->cancel_fd = eventfd(0, EFD_CLOEXEC);
    if (store->cancel_fd < 0)
        status = store_fail_with(error, PST_NOMEM);
    else
        status = store->driver->open(store, store->url + strlen(store->driver->scheme), settings, error);
    if (status == PST_OK)
        *ret = store;
    else
        store_close(store);
    return status;
}

void store_cancel(struct store *store)
{
    store->is_cancelled = true;
    eventfd_write(store->cancel_fd, 1);
}

void store_close(struct store *store)
{
    if (store == NULL)
        return;
    if (store->state != NULL)
        store->driver->close(store);
    if (store->cancel_fd >= 0)
        close(store->cancel_fd);
    pthread_mutex_destroy(&store->lock);
    free(store);
}

const char *store_url(const struct store *store)
{
    return store->url;
}

bool store_has_versions(const struct store *store)
{
    return store->has_versions;
}

bool store_is_valid_key(struct str key)
{
    size_t part_start = 0;

    if (key.length > STORE_KEY_MAX || str_starts_with(key, STORE_UPLOADS_DIR))
        return false;
    for (size_t i = 0; i <= key.length; i++) {
        if (i == key.length || key.at[i] == '/') {
            struct str part = {key.at + part_start, i - part_start};

            if (part.length == 0 || str_equal_text(part, ".") || str_equal_text(part, ".."))
                return false;
            part_start = i + 1;
        } else if ((unsigned char)key.at[i] < ' ') {
            return false;
        }
    }
    return true;
}

static bool is_valid_prefix(const char *prefix)
{
    const char *slash = strrchr(prefix, '/');

    return strlen(prefix) <= STORE_KEY_MAX &&
           (slash == NULL || store_is_valid_key(str_of_bytes(prefix, (size_t)(slash - prefix))));
}

static enum pst_status begin_store_call(struct store *store, enum store_call call, const char *key,
                                        struct store_error *error)
{
    bool is_valid = call == STORE_LIST ? is_valid_prefix(key) : store_is_valid_key(str_of(key));

    store->calls[call]++;
    if (!is_valid)
        return store_fail(error, PST_INVALID, "check the cluster id and the store's URL",
                          "the key is not valid");
    if (store->is_read_only && (call == STORE_PUT || call == STORE_DELETE))
        return store_fail(error, PST_DENIED, "restore without --rehearse for a broker that writes there",
                          "this program only reads the store");
    return store->is_cancelled ? store_fail_with(error, PST_CLOSED) : PST_OK;
}

static enum pst_status end_store_call(struct store *store, enum store_call call, const char *key,
                                      enum pst_status status, struct store_error *error)
{
    if (status == PST_OK)
        return PST_OK;
    if (status != PST_CLOSED)
        store->failures[call]++;
    return store_fail(error, status, error->advice, "cannot %s %.140s%s%.240s: %s", store_call_name(call),
                      store->url, text_ends_with(store->url, "/") ? "" : "/", key, error->text);
}

enum pst_status store_put(struct store *store, const char *key, const struct store_body *body,
                          struct store_error *error)
{
    enum pst_status status = begin_store_call(store, STORE_PUT, key, error);

    if (status == PST_OK)
        status = store->driver->put(store, key, body, error);
    return end_store_call(store, STORE_PUT, key, status, error);
}

enum pst_status store_put_bytes(struct store *store, const char *key, struct str bytes,
                                struct store_error *error)
{
    return store_put(store, key, &(struct store_body){.fd = -1, .tail = bytes}, error);
}

static bool is_possible_range(const struct store_download *download)
{
    return download->position >= 0 && download->length >= STORE_TO_END &&
           download->length <= INT64_MAX - download->position;
}

enum pst_status store_get(struct store *store, const char *key, struct store_download *download,
                          struct store_error *error)
{
    enum pst_status status = begin_store_call(store, STORE_GET, key, error);

    download->received_bytes = 0;
    download->crc = 0;
    if (status == PST_OK && !is_possible_range(download))
        status = store_fail_with(error, PST_OUT_OF_RANGE);
    if (status == PST_OK && download->length != 0)
        status = store->driver->get(store, key, download, error);
    if (status != PST_OK)
        store_download_rewind(download);
    if (status == PST_NOT_FOUND && download->may_be_absent)
        return status;
    return end_store_call(store, STORE_GET, key, status, error);
}

enum pst_status store_get_bytes(struct store *store, const char *key, int64_t position, int64_t length,
                                struct buf *to, struct store_error *error)
{
    return store_get(store, key, &(struct store_download){.position = position, .length = length, .buf = to},
                     error);
}

enum pst_status store_visit(const struct store_listing *listing, const struct store_entry *entry,
                            struct store_error *error)
{
    enum pst_status status;

    error->status = PST_OK;
    status = listing->visit(listing->context, entry);
    /* A visitor that shares the error may have described its failure. */
    return status == PST_OK || status == error->status ? status : store_fail_with(error, status);
}

enum pst_status store_list(struct store *store, const struct store_listing *listing,
                           struct store_error *error)
{
    struct store_listing complete = *listing;
    enum pst_status status = begin_store_call(store, STORE_LIST, listing->prefix, error);

    if (complete.after == NULL)
        complete.after = "";
    if (status == PST_OK)
        status = store->driver->list(store, &complete, error);
    return end_store_call(store, STORE_LIST, listing->prefix, status == PST_EOF ? PST_OK : status, error);
}

enum pst_status store_sync(struct store *store, const char *prefix, struct store_error *error)
{
    if (store->driver->sync == NULL || store->is_read_only)
        return PST_OK;
    return end_store_call(store, STORE_PUT, prefix, store->driver->sync(store, prefix, error), error);
}

enum pst_status store_clear_uploads(struct store *store, struct store_error *error)
{
    if (store->driver->clear_uploads == NULL || store->is_read_only)
        return PST_OK;
    return end_store_call(store, STORE_DELETE, STORE_UPLOADS_DIR "/*",
                          store->driver->clear_uploads(store, error), error);
}

enum pst_status store_delete(struct store *store, const char *key, struct store_error *error)
{
    enum pst_status status = begin_store_call(store, STORE_DELETE, key, error);

    if (status == PST_OK)
        status = store->driver->remove(store, key, error);
    return end_store_call(store, STORE_DELETE, key, status, error);
}

void store_counters(struct store *store, struct store_counters *ret)
{
    for (int call = 0; call < STORE_CALL_COUNT; call++) {
        ret->calls[call] = store->calls[call];
        ret->failures[call] = store->failures[call];
    }
    ret->retries = store->retries;
    ret->uploaded_bytes = store->up.bytes;
    ret->downloaded_bytes = store->down.bytes;
}

const char *store_call_name(enum store_call call)
{
    static const char *const names[STORE_CALL_COUNT] = {"put", "get", "list", "delete"};

    return names[call];
}
