/* The delay points of penstockd-faults (common/os/delay_point.h).
 *
 * $PENSTOCK_DELAYS is a list, separated by commas or spaces, of
 *
 *     seed=N
 *     POINT=MIN[-MAX][@PERCENT]
 *
 * for example "seed=7,produce=5-40@20,image=30".  A thread that reaches the point sleeps between MIN and MAX
 * milliseconds, on PERCENT of its passes (default 100).  The seed and the number of the pass decide the
 * length, so a seed gives each point the same series of delays in every run.  A bad list ends the daemon with
 * status 2. */
#include "common/os/delay_point.h"
#include "tests/sim/dice.h"

#include <ctype.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DELAY_MS_MAX 600000u

static struct delay {
    const char *name;
    uint64_t min_ms;
    uint64_t max_ms;
    uint64_t percent; /* 0: the point is off */
    _Atomic uint64_t passes;
} delays[DELAY_POINTS] = {
    [DELAY_BEFORE_APPEND] = {.name = "before-append"},
    [DELAY_PRODUCE] = {.name = "produce"},
    [DELAY_COORDINATOR] = {.name = "coordinator"},
    [DELAY_MARKER] = {.name = "marker"},
    [DELAY_SHARD_LOAD] = {.name = "shard-load"},
    [DELAY_IMAGE] = {.name = "image"},
    [DELAY_ABORTS] = {.name = "aborts"},
};
static uint64_t seed;

static void sleep_at(enum delay_point point)
{
    struct delay *delay = &delays[point];
    uint64_t pass = atomic_fetch_add_explicit(&delay->passes, 1, memory_order_relaxed);
    struct dice dice = dice_of(dice_of(seed).state + pass * DELAY_POINTS + point);
    uint64_t ms;

    if (dice_roll(&dice, 100) >= delay->percent)
        return;
    ms = delay->min_ms + dice_roll(&dice, (uint32_t)(delay->max_ms - delay->min_ms + 1));
    usleep((useconds_t)(ms * 1000));
}

/* Reads `sign` and a number, and moves *at past them. Returns false if the text has something else there. */
static bool take_number(char **at, char sign, uint64_t *ret)
{
    if (**at != sign || !isdigit((unsigned char)(*at)[1]))
        return false;
    *ret = strtoull(*at + 1, at, 10);
    return true;
}

static bool take_delay(char *at, struct delay *delay)
{
    if (!take_number(&at, '=', &delay->min_ms))
        return false;
    if (!take_number(&at, '-', &delay->max_ms))
        delay->max_ms = delay->min_ms;
    if (!take_number(&at, '@', &delay->percent))
        delay->percent = 100;
    return *at == '\0' && delay->min_ms <= delay->max_ms && delay->max_ms <= DELAY_MS_MAX &&
           delay->percent <= 100;
}

static bool has_name(const char *item, size_t length, const char *name)
{
    return strlen(name) == length && strncmp(item, name, length) == 0;
}

static bool take_item(char *item)
{
    size_t length = strcspn(item, "=");
    char *at = item + length;

    if (has_name(item, length, "seed"))
        return take_number(&at, '=', &seed) && *at == '\0';
    for (int point = 0; point < DELAY_POINTS; point++)
        if (has_name(item, length, delays[point].name))
            return take_delay(at, &delays[point]);
    return false;
}

__attribute__((constructor)) static void read_delays(void)
{
    const char *text = getenv("PENSTOCK_DELAYS");
    char *list = text == NULL ? NULL : strdup(text);
    char *rest;

    if (list == NULL)
        return;
    for (char *item = strtok_r(list, ", ", &rest); item != NULL; item = strtok_r(NULL, ", ", &rest)) {
        if (!take_item(item)) {
            fprintf(stderr,
                    "PENSTOCK_DELAYS: cannot read \"%s\"; tests/harness/faults/delays.c has the syntax\n",
                    item);
            _exit(2);
        }
    }
    free(list);
    delay_point_hook = sleep_at;
}
