/* The receipts in one request: reads them, checks the user's permissions, and writes their results. Thread:
 * the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_RECEIPT_LIST_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_RECEIPT_LIST_H

#include "broker/services/http/http_call.h"
#include "broker/services/queue/job_acks.h"
#include "broker/services/queue/receipt.h"
#include "common/json/json_reader.h"

/* It lives in the call's arena. */
struct receipt_list {
    struct job_acks acks; /* the owner sets `options` and `done`, and sends it */
    struct http_call *call;
    const char *field;                      /* static; the list's name in the request */
    struct str texts[JOBS_PER_REQUEST_MAX]; /* in the request's body */
};

/* The first value of the call's path is the group. */
void receipt_list_init(struct receipt_list *list, struct http_call *call, const char *field);
/* Reads an array; the reader reports a wrong one. */
void receipt_list_read(struct receipt_list *list, struct json_item receipts);
/* Turns the receipts into acknowledgements of this type, as in struct job_ack. Returns false, and ends the
 * call, if a receipt is malformed or its topic is forbidden. */
MUST_CHECK bool receipt_list_resolve(struct receipt_list *list, int8_t type);

/* ---- after the acknowledgements are done ---- */

/* Returns 200, 503 if any failure is worth another attempt, or else 409. */
int receipt_list_status(const struct receipt_list *list);
/* Both write members of an open object. The first writes those of an error, unless the status is 200. The
 * second writes `failed` and `succeeded`, and returns the latter. */
void receipt_list_put_problem(const struct receipt_list *list, struct buf *to);
uint32_t receipt_list_put_results(const struct receipt_list *list, struct buf *to);
/* Ends the call with the list's status, and the object that is in the response body. */
void receipt_list_respond_with_problem(const struct receipt_list *list);

#endif
