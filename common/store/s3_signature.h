/* AWS Signature Version 4 for S3, with unsigned payloads. Any thread. */
#ifndef PENSTOCK_COMMON_STORE_S3_SIGNATURE_H
#define PENSTOCK_COMMON_STORE_S3_SIGNATURE_H

#include "common/buf.h"

#include <time.h>

#define S3_REGION_MAX 64

struct s3_keys {
    char id[256];
    char secret[256];
    char token[8192];   /* empty for permanent keys */
    int64_t expires_ms; /* wall clock */
};

struct s3_signed_request {
    const char *method;
    struct str host;  /* with the port, if the URL has one */
    struct str path;  /* escaped */
    struct str query; /* escaped, and sorted by name */
    const char *md5;  /* in base64, or NULL */
    const char *crc;  /* likewise */
    const char *region;
    time_t time;
};

/* Appends the signed headers and Authorization, each as "name:value\n". Returns false if memory runs out. */
MUST_CHECK bool s3_sign(const struct s3_signed_request *request, const struct s3_keys *keys,
                        struct buf *headers);

#endif
