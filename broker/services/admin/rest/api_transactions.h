/* /api/v1/transactions: the open transactions of the whole cluster. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_TRANSACTIONS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_TRANSACTIONS_H

struct http_call;

void handle_get_transactions(struct http_call *call);
void handle_delete_transaction(struct http_call *call);

#endif
