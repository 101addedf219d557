#include "tests/sim/broker/steps.h"

#include "common/minmax.h"
#include "tests/sim/broker/admin.h"
#include "tests/sim/broker/commits.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/life.h"
#include "tests/sim/broker/producers.h"
#include "tests/sim/broker/queue_clients.h"
#include "tests/sim/broker/readers.h"
#include "tests/sim/broker/reminders.h"
#include "tests/sim/broker/scheduler.h"
#include "tests/sim/broker/scratch.h"
#include "tests/sim/broker/transactions.h"

#include <err.h>

static bool pass_time(struct client *client)
{
    static const uint32_t limits_us[] = {50 * MS, 500 * MS, 500 * MS, 2 * SECOND, 2 * SECOND, 9 * SECOND};

    scheduler_sleep(dice_roll(&client->dice, PICK(&client->dice, limits_us)));
    return true;
}

static bool fill_disk(struct client *client)
{
    static const int64_t left_bytes[] = {0, 0, 8192, 65536, 131072};
    int64_t left = PICK(&client->dice, left_bytes);

    trace("%d bytes are left", (int)left);
    disk_fill(left);
    return true;
}

static bool make_room(struct client *client)
{
    (void)client;
    disk_make_room();
    return true;
}

static const struct step_kind kinds[] = {
    {"produce", produce_plainly, ACTOR_PRODUCER, 2, 20},
    {"produce idempotently", produce_idempotently, ACTOR_PRODUCER, 2, 20},
    {"produce a burst", produce_burst, ACTOR_PRODUCER, 2, 2},
    {"transact", transact, ACTOR_APPLICATION, 2, 24},
    {"read the newest records", read_newest, ACTOR_READER, 2, 24},
    {"read older records", read_older, ACTOR_READER, 2, 14},
    {"commit an offset", commit_offset, ACTOR_READER, 1, 10},
    {"read the commits", read_commits, ACTOR_READER, 2, 4},
    {"send jobs", send_jobs, ACTOR_SENDER, 1, 14},
    {"work on jobs", work_on_jobs, ACTOR_WORKER, 2, 20},
    {"purge the queue", purge_jobs, ACTOR_OPERATOR, 1, 2},
    {"send reminders", send_reminders, ACTOR_PLANNER, 1, 2},
    {"cut the power during a move", cut_power_during_move, ACTOR_MACHINE, 1, 1},
    {"change a setting", change_setting, ACTOR_OPERATOR, 1, 8},
    {"pause or resume the cleanup", pause_or_resume_cleanup, ACTOR_OPERATOR, 1, 2},
    {"change the disk limit", change_disk_limit, ACTOR_MACHINE, 1, 2},
    {"delete records", delete_records, ACTOR_OPERATOR, 1, 3},
    {"rewrite a topic", rewrite_scratch_topic, ACTOR_MACHINE, 1, 2},
    {"move a log", move_log, ACTOR_OPERATOR, 1, 4},
    {"let time pass", pass_time, ACTOR_MACHINE, 1, 14},
    {"fill the disk", fill_disk, ACTOR_MACHINE, 1, 1},
    {"make room on the disk", make_room, ACTOR_MACHINE, 1, 8},
    {"restart", life_stop, ACTOR_MACHINE, 1, 1},
    {"kill soon", life_plan_kill, ACTOR_MACHINE, 1, 1},
    {"cut the power soon", life_plan_power_cut, ACTOR_MACHINE, 1, 2},
    /* A kind without a weight is drawn only by its name. */
    {"transact across a power cut", transact_across_power_cut, ACTOR_APPLICATION, 1, 0},
    {"cut the power during a creation", cut_power_during_creation, ACTOR_MACHINE, 1, 0},
};

static const struct step_kind *draw_kind(const unsigned *weights, unsigned total, struct dice *dice)
{
    unsigned index = 0;

    for (unsigned left = dice_roll(dice, total); left >= weights[index]; index++)
        left -= weights[index];
    return &kinds[index];
}

static bool is_named(const struct step_kind *kind, const char *names)
{
    while (*names != '\0') {
        size_t length = strcspn(names, ",");

        if (str_equal_text(str_of_bytes(names, length), kind->name))
            return true;
        names += length + strspn(names + length, ", ");
    }
    return false;
}

/* Each history leaves out some kinds of steps and favors others, which reaches states that an even mix would
 * not. Neighboring steps tend to have the same topic, so that they race. */
void history_draw(uint64_t seed, const char *names, struct history *ret)
{
    static const unsigned factors[] = {0, 1, 1, 1, 3};
    static const int64_t pauses_us[] = {0, 0, 200, 2 * MS, 100 * MS, 100 * MS};
    struct dice dice = dice_of(seed);
    unsigned weights[COUNT_OF(kinds)], total = 0, topic = 0;

    for (unsigned i = 0; i < COUNT_OF(kinds); i++) {
        weights[i] = kinds[i].weight * (i == 0 || kinds[i].weight == 0 ? 1 : PICK(&dice, factors));
        if (names != NULL)
            weights[i] = is_named(&kinds[i], names) ? (unsigned)max_i64(kinds[i].weight, 1) : 0;
        total += weights[i];
    }
    if (total == 0)
        errx(2, "\"%s\" names no kind of step", names);
    /* The named steps may all begin a segment. The crash disk keeps each file open, and a whole history of
     * them would need more descriptors than a login shell allows. */
    *ret = (struct history){.seed = seed, .count = names != NULL ? HISTORY_STEPS / 4 : HISTORY_STEPS};
    for (unsigned i = 0; i < ret->count; i++) {
        struct step *step = &ret->steps[i];

        if (dice_hit(&dice, 4))
            topic = dice_roll(&dice, TOPICS);
        *step = (struct step){.kind = draw_kind(weights, total, &dice), .number = i, .topic = topic};
        step->actor = step->kind->actor + dice_roll(&dice, step->kind->actor_count);
        step->pause_us = PICK(&dice, pauses_us);
        step->seed = dice.state;
    }
}
