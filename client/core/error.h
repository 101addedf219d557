/* How functions of the library tell their caller what went wrong: a code, and a sentence written where it is
 * known. */
#ifndef PENSTOCK_CLIENT_CORE_ERROR_H
#define PENSTOCK_CLIENT_CORE_ERROR_H

#include "client/include/penstock/penstock.h"
#include "common/status.h"
#include "common/str.h"

/* Stores code and text (error may be NULL) and returns the code. */
pst_err_t error_set(struct pst_error *error, pst_err_t code, const char *format, ...) PRINTF_LIKE(3, 4);
/* The same with the code's own sentence. */
pst_err_t error_set_code(struct pst_error *error, pst_err_t code);
/* The same with the peer's words, when there are some. */
pst_err_t error_set_words(struct pst_error *error, pst_err_t code, struct str words);
/* PST_ERR_TLS, PST_ERR_AUTHENTICATION: it goes on until settings change, here or there.  The application is
 * told at once, and whatever works in the background tries on as if the connection had broken. */
bool error_is_refusal(pst_err_t code);
/* Whether it is worth asking again: what Kafka calls retriable, and errors nobody can say anything of,
 * because the broker has no code for them or this library does not know the code. */
bool error_may_pass(pst_err_t code);
/* An item's outcome: the peer's words when there are some, else the code's sentence; "" on success. */
void outcome_set(struct pst_outcome *outcome, pst_err_t code, struct str words);

#endif
