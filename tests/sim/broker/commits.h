/* Committed offsets and their model. Each group has one writer, so its commits have an order. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_COMMITS_H
#define PENSTOCK_TESTS_SIM_BROKER_COMMITS_H

#include "tests/sim/broker/ledger.h"

/* The first two groups belong to the transactional producers. */
enum { PLAIN_GROUP = 2, GROUPS };
extern const char *const group_names[GROUPS];

struct sent_commit {
    char name[12]; /* sent as the metadata */
    unsigned group, topic;
    int64_t offset;
    struct sent_txn *txn; /* may be NULL */
    int64_t stored_us;    /* when it was acknowledged or read; a power cut that takes it clears this */
};

struct sent_commit *commits_add(unsigned group, unsigned topic, struct sent_txn *txn);
void commits_end_life(enum ending ending);

bool commit_offset(struct client *client);
/* Checks the offsets of all groups. Returns false if any is not available. */
bool read_commits(struct client *client);

#endif
