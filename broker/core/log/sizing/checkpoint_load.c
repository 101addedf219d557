#include "broker/core/log/sizing/checkpoint_load.h"

#define SLOW_CHECKPOINTS_MIN 3u /* fewer may be a hiccup of the disk */
#define SATURATED_US         (INT64_C(60) * 1000 * 1000)

void checkpoint_load_note_begin(struct checkpoint_load *load, int64_t now_us)
{
    load->interval_us = now_us - load->began_us;
    load->began_us = now_us;
}

void checkpoint_load_note_end(struct checkpoint_load *load, int64_t now_us)
{
    load->slow_count = now_us - load->began_us > load->interval_us / 2 ? load->slow_count + 1 : 0;
    if (load->slow_count >= SLOW_CHECKPOINTS_MIN)
        load->saturated_until_us = now_us + SATURATED_US;
}

bool checkpoint_load_is_saturated(const struct checkpoint_load *load, int64_t now_us)
{
    return now_us < load->saturated_until_us;
}
