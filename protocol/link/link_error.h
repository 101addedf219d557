/* How a request on a connection can fail.  libpenstock passes these values on as its own PST_ERR_* codes;
 * client/core/error.c asserts that they are equal. */
#ifndef PENSTOCK_PROTOCOL_LINK_LINK_ERROR_H
#define PENSTOCK_PROTOCOL_LINK_LINK_ERROR_H

/* One of the codes below, or an error code of the Kafka protocol (-1, and 1 and up). */
typedef int link_err_t;

enum {
    LINK_ERR_NONE = 0,
    LINK_ERR_INVALID_ARGUMENT = -100, /* the request cannot be encoded */
    LINK_ERR_NO_MEMORY = -102,
    LINK_ERR_TIMED_OUT = -103,      /* the deadline has passed */
    LINK_ERR_TRANSPORT = -105,      /* the connection failed or broke */
    LINK_ERR_BAD_RESPONSE = -106,   /* the response cannot be decoded */
    LINK_ERR_UNSUPPORTED = -107,    /* the two sides have no version in common */
    LINK_ERR_CLOSED = -108,         /* the channel is being closed */
    LINK_ERR_SYSTEM = -115,         /* a system call failed */
    LINK_ERR_TLS = -118,            /* the TLS handshake failed */
    LINK_ERR_AUTHENTICATION = -119, /* SASL authentication failed */
};

#endif
