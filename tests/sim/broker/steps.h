/* Draws the steps of a history. A step has its own seed and needs no other step, so any can be left out. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_STEPS_H
#define PENSTOCK_TESTS_SIM_BROKER_STEPS_H

#include "tests/sim/broker/client.h"

#define HISTORY_STEPS 200

/* Each actor is a thread, which does one step at a time. ACTOR_MACHINE is the one that hands out
 * the steps. */
enum actor {
    ACTOR_PRODUCER,
    ACTOR_APPLICATION = 2,
    ACTOR_READER = 4,
    ACTOR_WORKER = 6,
    ACTOR_SENDER = 8,
    ACTOR_OPERATOR,
    ACTOR_PLANNER,
    ACTOR_MACHINE
};

struct step_kind {
    const char *name;
    bool (*run)(struct client *client);
    enum actor actor;
    unsigned actor_count; /* that follow each other from `actor` on */
    unsigned weight;
};

struct step {
    const struct step_kind *kind;
    unsigned number; /* in the whole history */
    unsigned actor;
    unsigned topic;
    int64_t pause_us; /* the next step begins after this time, or when this one ends */
    uint64_t seed;
};

struct history {
    uint64_t seed;
    unsigned count;
    struct step steps[HISTORY_STEPS];
};

/* `names` lists the only kinds of steps to draw, with commas between them. NULL stands for all kinds. */
void history_draw(uint64_t seed, const char *names, struct history *ret);

#endif
