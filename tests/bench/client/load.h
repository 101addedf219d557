/* The load of client_cost.py.  load.c is linked with one file that implements it for a library. */
#ifndef PENSTOCK_TESTS_BENCH_CLIENT_LOAD_H
#define PENSTOCK_TESTS_BENCH_CLIENT_LOAD_H

#include <stddef.h>
#include <stdint.h>

#define LOAD_SAMPLE_BYTES (4u << 20) /* larger than a batch, so that no codec sees a value twice */
#define LOAD_WAIT_MS      60000

struct client_load {
    const char *topic;
    int partitions;
    uint64_t records; /* a record's number is its key */
    size_t value_bytes;
    char **settings; /* key, value, key, value, ..., NULL */
    char *sample;    /* the text from which the values are cut */
};

static inline char *load_value(const struct client_load *load, uint64_t number)
{
    return load->sample + number * load->value_bytes % (LOAD_SAMPLE_BYTES - load->value_bytes);
}

/* Both return the number of records that arrived, and exit after an error. */
uint64_t load_produce(const struct client_load *load);
uint64_t load_consume(const struct client_load *load);

#endif
