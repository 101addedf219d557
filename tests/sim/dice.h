/* Repeatable random numbers: the same seed gives the same sequence. */
#ifndef PENSTOCK_TESTS_SIM_DICE_H
#define PENSTOCK_TESTS_SIM_DICE_H

#include <stdbool.h>
#include <stdint.h>

struct dice {
    uint64_t state; /* not 0 */
};

/* Neighboring seeds give unrelated sequences. */
static inline struct dice dice_of(uint64_t seed)
{
    uint64_t mixed = (seed + 1) * 0x9e3779b97f4a7c15u;

    mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9u;
    mixed = (mixed ^ mixed >> 27) * 0x94d049bb133111ebu;
    mixed ^= mixed >> 31;
    return (struct dice){mixed == 0 ? 1 : mixed};
}

/* Returns a number from 0 to sides - 1. */
static inline uint32_t dice_roll(struct dice *dice, uint32_t sides)
{
    dice->state ^= dice->state << 13;
    dice->state ^= dice->state >> 7;
    dice->state ^= dice->state << 17;
    return (uint32_t)((dice->state >> 16) % sides);
}

/* Returns true with a probability of 1 / sides. */
static inline bool dice_hit(struct dice *dice, uint32_t sides)
{
    return dice_roll(dice, sides) == 0;
}

#endif
