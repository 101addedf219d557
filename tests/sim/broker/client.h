/* A client sends Kafka requests to the broker over socket pairs. The calls block its thread. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_CLIENT_H
#define PENSTOCK_TESTS_SIM_BROKER_CLIENT_H

#include "protocol/api.h"
#include "protocol/ops/sender.h"
#include "tests/sim/broker/run.h"

#define BROKER_ID          1
#define REQUEST_TIMEOUT_MS 30000

struct broker;

struct client {
    struct request_sender sender;
    struct arena *arena; /* cleared after each step */
    struct dice dice;    /* seeded by the step */
    unsigned index;      /* 0 or 1, among the clients of its kind */
    unsigned topic;      /* of the step */
};

enum coordinator_type { GROUP_COORDINATOR, TXN_COORDINATOR };

/* With NULL, all further requests fail. */
void clients_connect(struct broker *broker);
void client_init(struct client *client, unsigned index);
/* Returns false if the connection has ended without a response. */
bool ask(struct client *client, int16_t api_key, int16_t version, const void *request, void *ret_response);
/* Traces an error, and returns true if there is none. */
bool succeeded(const char *what, int error);
/* After an error that passes by itself, pauses and returns true. It gives up after three pauses. */
bool should_retry(int error, unsigned *attempts);
/* Asks with such retries, and returns whether `error`, an expression on the response, is KAFKA_NONE. */
#define ASK_PATIENTLY(client, api_key, version, request, response, error)                                    \
    __extension__({                                                                                          \
        unsigned attempts = 0;                                                                               \
        bool has_response;                                                                                   \
        do {                                                                                                 \
            has_response = ask(client, api_key, version, &request, &response);                               \
        } while (has_response && should_retry(error, &attempts));                                            \
        has_response &&succeeded(api_find(api_key)->name, error);                                            \
    })
bool find_coordinator(struct client *client, enum coordinator_type type);
/* Repeats the action until it succeeds. Ten seconds without success are a finding. */
void insist(struct client *client, bool (*action)(struct client *client), const char *what);

#endif
