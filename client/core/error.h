/* Reports errors to the library's caller: a code, and a message written where the cause is known. */
#ifndef PENSTOCK_CLIENT_CORE_ERROR_H
#define PENSTOCK_CLIENT_CORE_ERROR_H

#include "client/include/penstock/penstock.h"
#include "common/status.h"
#include "common/str.h"

/* What background work does after an error for which its protocol has no specific step, such as rejoining. */
enum error_action {
    ERROR_RETRY,  /* back off and retry; the error normally ends by itself */
    ERROR_REPORT, /* tell the application, then back off and retry; a blocking call returns the error */
    ERROR_FATAL,  /* stop, and return the error from every later call */
};

/* For 0, the result is neither ERROR_RETRY nor ERROR_FATAL. */
enum error_action error_action(pst_err_t code);

/* Stores the code and the message, unless `error` is NULL, and returns the code. */
pst_err_t error_set(struct pst_error *error, pst_err_t code, const char *format, ...) PRINTF_LIKE(3, 4);
/* Like error_set, with the code's standard message. */
pst_err_t error_set_code(struct pst_error *error, pst_err_t code);
/* Like error_set, with the broker's message if it sent one. */
pst_err_t error_set_message(struct pst_error *error, pst_err_t code, struct str broker_message);
/* Returns true for PST_ERR_TLS and PST_ERR_AUTHENTICATION, which persist until the client's or the
 * broker's settings change.  The application gets such an error at once, while background work retries as
 * after a broken connection. */
bool error_is_refusal(pst_err_t code);
/* Returns true if a retry is worthwhile: for Kafka's retriable errors, for UNKNOWN_SERVER_ERROR, and for
 * codes that this library does not know. */
bool error_is_transient(pst_err_t code);
/* Sets an item's outcome.  The text is the broker's message, or else the code's standard message; "" on
 * success. */
void outcome_set(struct pst_outcome *outcome, pst_err_t code, struct str broker_message);

#endif
