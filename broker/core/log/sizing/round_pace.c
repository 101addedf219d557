#include "broker/core/log/sizing/round_pace.h"

#include "common/minmax.h"

#define WAIT_US_MAX 1000 /* clients in the same data center have answered by then */
#define CREDIT_MAX  4u

int64_t round_pace_wait_us(const struct round_pace *pace, unsigned batches)
{
    return pace->credit > 0 && batches < pace->expected ? min_i64(pace->sync_us / 2, WAIT_US_MAX) : 0;
}

void round_pace_note(struct round_pace *pace, const struct round_outcome *round)
{
    pace->sync_us += (round->sync_us - pace->sync_us) / 8;
    pace->expected = round->taken + round->late;
    if (pace->expected > round->at_first)
        pace->credit = CREDIT_MAX;
    else if (pace->credit > 0)
        pace->credit--;
}
