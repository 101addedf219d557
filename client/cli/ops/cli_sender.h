/* Sends the requests of protocol/ops through a command's client. Thread: the command's. */
#ifndef PENSTOCK_CLIENT_CLI_OPS_CLI_SENDER_H
#define PENSTOCK_CLIENT_CLI_OPS_CLI_SENDER_H

#include "client/cli/core/cli.h"
#include "protocol/ops/sender.h"

struct cli_sender {
    struct request_sender base;
    const struct cli *cli;     /* must be connected before the first request */
    struct pst_client *client; /* unless NULL, it takes the place of the command's client */
    int64_t timeout_ms;        /* for one request */
    bool repeats_all;          /* the operation's requests may all be repeated until the timeout */
    struct pst_error error;    /* of the last request without a response */
};

struct cli_sender cli_sender_of(const struct cli *cli, int64_t timeout_ms);
/* The sender's `wait`. A signal ends it early, and it always returns true. */
bool cli_sender_wait(struct request_sender *sender, int64_t wait_us);

#endif
