/* An object store in memory. It can fail a request, lose its response or apply it late, and it lets the test
 * act between any two requests, and between the two pages of a listing. The pages split the keys
 * at random. */
#ifndef PENSTOCK_TESTS_SIM_MEMORY_STORE_H
#define PENSTOCK_TESTS_SIM_MEMORY_STORE_H

#include "common/store/store.h"
#include "tests/sim/dice.h"

struct memory_object {
    char *key;
    char *bytes;
    size_t size_bytes;
    int64_t stored_ms;
};

struct memory_objects {
    struct memory_object *at;
    size_t count;
    size_t capacity;
};

extern struct memory_store {
    struct store *store;
    struct dice dice;
    int64_t now_ms;      /* each request takes a millisecond */
    int64_t skew_ms;     /* by so much, the times that the store gives its objects are ahead */
    size_t objects_max;  /* with so many objects, the store is full; 0: no limit */
    unsigned fault_odds; /* one of so many requests fails; 0: none */
    /* Runs before each PUT, GET, LIST and DELETE, and before the second PAGE. May be NULL, and may use the
     * store. */
    void (*before)(const char *verb, const char *key);
    uint64_t requests;
    struct memory_objects objects; /* sorted by key */
    struct memory_objects late;
} memory;

void memory_store_open(uint64_t seed);
void memory_store_close(void);
/* These are no requests. */
const struct memory_object *memory_store_find(const char *key); /* or NULL */
size_t memory_store_count(const char *pattern);                 /* of fnmatch */
void memory_store_put(const char *key, struct str bytes);
void memory_store_apply_late_puts(void);

#endif
