/* The status codes that internal functions return. They are not Kafka's error codes;
 * broker/core/request/error_map.c maps them to those. */
#ifndef PENSTOCK_COMMON_STATUS_H
#define PENSTOCK_COMMON_STATUS_H

#define MUST_CHECK             __attribute__((warn_unused_result))
/* Keeps a rare path out of line, so that its caller saves no registers for it. */
#define SELDOM                 __attribute__((cold, noinline))
#define PRINTF_LIKE(at, first) __attribute__((format(printf, at, first)))

/* X(name, text) */
#define PST_STATUS_LIST(X)                                                                                   \
    X(PST_OK, "ok")                                                                                          \
    X(PST_AGAIN, "would block, try again later")                                                             \
    X(PST_EOF, "end of stream")                                                                              \
    X(PST_FULL, "size or count limit reached")                                                               \
    X(PST_NOMEM, "out of memory or file descriptors")                                                        \
    X(PST_IO, "input/output error")                                                                          \
    X(PST_NOSPACE, "no space left on device")                                                                \
    X(PST_CORRUPT, "stored or received data is corrupt")                                                     \
    X(PST_TRUNCATED, "input ends in the middle of a value")                                                  \
    X(PST_INVALID, "invalid value")                                                                          \
    X(PST_UNSUPPORTED, "not supported")                                                                      \
    X(PST_NOT_FOUND, "not found")                                                                            \
    X(PST_EXISTS, "already exists")                                                                          \
    X(PST_BUSY, "already in use")                                                                            \
    X(PST_OFFLINE, "storage is offline after an input/output error")                                         \
    X(PST_OUT_OF_RANGE, "offset out of range")                                                               \
    X(PST_CLOSED, "closed")                                                                                  \
    X(PST_TIMEOUT, "timed out")                                                                              \
    X(PST_DENIED, "permission denied")

#define PST_STATUS_ENUM(name, text) name,
enum pst_status { PST_STATUS_LIST(PST_STATUS_ENUM) PST_STATUS_COUNT };
#undef PST_STATUS_ENUM

/* Returns a static, human-readable string. Never returns NULL, even for an unknown value. */
const char *pst_status_text(enum pst_status status);

/* Maps the errno of a file or socket call to a status: ENOSPC and EDQUOT to PST_NOSPACE, ENOMEM and EMFILE
 * to PST_NOMEM, EAGAIN to PST_AGAIN, ENOENT to PST_NOT_FOUND, and so on. Unknown values become PST_IO. */
enum pst_status pst_status_of_errno(int error);

#endif
