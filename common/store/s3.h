/* The parts of the S3 driver, which only that driver and its tests use. Any thread. */
#ifndef PENSTOCK_COMMON_STORE_S3_H
#define PENSTOCK_COMMON_STORE_S3_H

#include "common/store/s3_response.h"
#include "common/store/store_internal.h"

#define S3_ENDPOINT_MAX 512
#define S3_ETAG_BYTES   128

/* --- s3_address.c --- */

struct s3_address {
    char region[S3_REGION_MAX + 1];
    char origin[S3_ENDPOINT_MAX + 1];      /* the scheme, the host and perhaps a port */
    char bucket_path[S3_ENDPOINT_MAX * 2]; /* empty if the host names the bucket; no final slash */
    char prefix[STORE_KEY_MAX / 4 + 2];    /* empty, or ends with a slash */
    char sts_url[S3_ENDPOINT_MAX + 1];     /* exchanges a web identity for keys */
};

/* Returns `value`, or else that variable of the environment. Returns NULL if both are missing or empty. */
const char *s3_setting(const char *value, const char *variable);
/* Returns the host and port of an http or https URL. Returns null for another URL, or one with a user. */
struct str s3_host_of(const char *url);
enum pst_status s3_address_of(const char *location, const struct store_settings *settings,
                              struct s3_address *ret, struct store_error *error);

/* --- s3_http.c: requests on kept connections --- */

struct s3_http;

struct s3_exchange {
    const char *method;
    struct buf url;
    struct buf headers;              /* each is "name:value\n" */
    const struct store_body *body;   /* may be NULL */
    struct store_download *download; /* takes the body of a successful response; may be NULL */
    bool is_upload;                  /* the rate limit applies to `body` */
    bool avoids_proxy;
    /* Results. */
    long code;                /* the HTTP status */
    struct buf response;      /* any body that `download` does not take */
    char etag[S3_ETAG_BYTES]; /* empty: the response has none */
    char bucket_region[S3_REGION_MAX + 1];
    bool may_retry; /* the failure may be temporary */
};

enum pst_status s3_http_new(struct store *store, const struct store_settings *settings, struct s3_http **ret,
                            struct store_error *error);
void s3_http_free(struct s3_http *http);
void s3_exchange_init(struct s3_exchange *exchange, const char *method);
void s3_exchange_free(struct s3_exchange *exchange);
/* Sends the request once, and blocks. Returns PST_OK for a complete response with any HTTP status. */
enum pst_status s3_http_send(struct s3_http *http, struct s3_exchange *exchange, struct store_error *error);

/* --- s3_errors.c --- */

/* Turns a response that is no success into an error, and sets exchange->may_retry. */
enum pst_status s3_explain(struct s3_exchange *exchange, const struct s3_keys *keys,
                           struct store_error *error);

/* --- s3_credentials.c --- */

struct s3_credentials;

/* Chooses the source of the keys, and sends nothing. Borrows `http` and `address`. Free *ret after a failure
 * too. */
enum pst_status s3_credentials_new(const struct store_settings *settings, const struct s3_address *address,
                                   struct s3_http *http, struct s3_credentials **ret,
                                   struct store_error *error);
void s3_credentials_free(struct s3_credentials *credentials);
/* Blocks while it renews temporary keys. */
enum pst_status s3_credentials_get(struct s3_credentials *credentials, struct s3_keys *ret,
                                   struct store_error *error);
/* Notes that S3 has refused these keys. Returns true if s3_credentials_get may now give others. */
bool s3_credentials_refused(struct s3_credentials *credentials, const struct s3_keys *keys);

#endif
