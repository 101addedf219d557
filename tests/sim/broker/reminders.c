#include "tests/sim/broker/reminders.h"

#include "tests/harness/c/temp_dir.h"
#include "tests/sim/broker/admin.h"
#include "tests/sim/broker/batches.h"
#include "tests/sim/broker/life.h"
#include "tests/sim/broker/run.h"
#include "tests/sim/broker/scheduler.h"
#include "tests/sim/broker/stored_logs.h"

#include <glob.h>
#include <inttypes.h>
#include <stdlib.h>

#define DELAY_TOPIC  "reminders"
#define TARGET_TOPIC "reminded"
#define DELAY_KEY    "penstock.deliver.delay.ms"
#define DELAY_MS     "86400000"
#define TARGET_KEY   "penstock.deliver.to"
#define FILLER_ID    1000000
#define MOVE_WAIT_US (6 * SECOND) /* for two passes of retention, and the relay's check between them */

struct reminder {
    int64_t stored_us, offset; /* confirmed */
    bool has_lost_original;    /* to retention, as seen at a power cut */
    bool may_be_lost;
    bool has_arrived;
};

static struct {
    bool has_topics;
    bool is_creation_unconfirmed; /* a request for the delay topic has ended without a success */
    unsigned count;
    int64_t read_offset; /* in the target */
    struct reminder at[HISTORY_STEPS * BATCH_RECORDS_MAX];
} * reminders;
LASTING(reminders)

#define FOR_EACH_REMINDER(name)                                                                              \
    for (struct reminder *name = reminders->at; name < reminders->at + reminders->count; name++)

/* ---- the steps ---- */

static bool create_reminded_topic(struct client *client)
{
    static const struct fixed_config target[] = {
        {"cleanup.policy", "delete"}, {"retention.ms", "-1"}, {NULL}};

    return create_fixed_topic(client, TARGET_TOPIC, target);
}

/* An earlier attempt may have created the delay topic, which must then have its link. */
static bool check_delay_topic(struct client *client)
{
    struct str target;

    if (!read_fixed_config(client, DELAY_TOPIC, TARGET_KEY, &target))
        return false;
    if (!str_equal_text(target, TARGET_TOPIC))
        finding("interrupted-creation-lacks-settings", "the delay topic exists without its target");
    return true;
}

static bool create_reminder_topics(struct client *client)
{
    static const struct fixed_config delay[] = {{"cleanup.policy", "delete"}, {"retention.ms", "500"},
                                                {"segment.ms", "3000"},       {TARGET_KEY, TARGET_TOPIC},
                                                {DELAY_KEY, DELAY_MS},        {NULL}};
    bool is_repeated = reminders->is_creation_unconfirmed;

    if (reminders->has_topics || !create_reminded_topic(client))
        return reminders->has_topics;
    reminders->is_creation_unconfirmed = true;
    if (!create_fixed_topic(client, DELAY_TOPIC, delay) || (is_repeated && !check_delay_topic(client)))
        return false;
    reminders->is_creation_unconfirmed = false;
    reminders->has_topics = true;
    return true;
}

bool cut_power_during_creation(struct client *client)
{
    if (!reminders->has_topics && !reminders->is_creation_unconfirmed && create_reminded_topic(client))
        life_cut_power_before(1 + dice_roll(&client->dice, 12), &client->dice);
    return create_reminder_topics(client);
}

/* The timestamps are old, so that the next progress record closes the segment, and it expires at once. A move
 * must free much more than it writes, which the large record at the batch's end ensures. */
static const struct reminder *send_reminder_batch(struct client *client)
{
    struct outgoing_batch batch = {.topic = DELAY_TOPIC, .producer_id = -1, .epoch = -1, .sequence = -1};
    unsigned count = 1 + dice_roll(&client->dice, BATCH_RECORDS_MAX - 1);
    int64_t timestamp_ms = wall_ms_at(now_us()) - 10000, offset;
    struct reminder *first;

    if (!create_reminder_topics(client))
        return NULL;
    first = &reminders->at[reminders->count];
    while (batch.count < count)
        batch.contents[batch.count++] =
            (struct content){reminders->count++, 'r', (int)dice_roll(&client->dice, 100), timestamp_ms};
    batch.contents[batch.count++] = (struct content){FILLER_ID, 'f', 8000, timestamp_ms, .delay_ms = 1};
    if (produce_batch(client, &batch, &offset) != KAFKA_NONE)
        return NULL;
    for (unsigned i = 0; i < count; i++)
        first[i] = (struct reminder){.stored_us = now_us(), .offset = offset + i};
    return first;
}

bool send_reminders(struct client *client)
{
    return send_reminder_batch(client) != NULL;
}

static bool has_copy_of(const struct fetched *fetched, const struct reminder *reminder)
{
    for (const struct fetched_record *got = fetched->records; got < fetched->records + fetched->count;
         got++) {
        if (got->content.id == (unsigned)(reminder - reminders->at) && got->offset > reminder->offset)
            return true;
    }
    return false;
}

bool cut_power_during_move(struct client *client)
{
    bool awaits_deletion = !dice_hit(&client->dice, 3);
    const struct reminder *reminder = send_reminder_batch(client);
    int64_t deadline_us = now_us() + MOVE_WAIT_US;
    struct fetched fetched = {.bytes_max = 1 << 20};

    if (reminder == NULL)
        return false;
    for (fetched.from = reminder->offset; now_us() < deadline_us; fetched.from = fetched.next) {
        fetched.wait_ms = 200;
        if (!fetch_batches(client, DELAY_TOPIC, &fetched))
            return false;
        if (awaits_deletion ? fetched.start > reminder->offset : has_copy_of(&fetched, reminder)) {
            run->events[EVENT_cuts_after_copy] += !awaits_deletion;
            life_cut_power_before(dice_hit(&client->dice, 2) ? 0 : dice_roll(&client->dice, 12),
                                  &client->dice);
            return true;
        }
    }
    return false;
}

/* ---- the model ---- */

void reminders_before_power_cut(const char *root)
{
    int64_t first_base;
    glob_t segments;

    if (glob(path_in(root, "*/" DELAY_TOPIC "-0/*.log"), 0, NULL, &segments) != 0)
        return;
    first_base = strtoll(strrchr(segments.gl_pathv[0], '/') + 1, NULL, 10);
    globfree(&segments);
    FOR_EACH_REMINDER (reminder) {
        if (reminder->stored_us == 0 || reminder->offset >= first_base || reminder->has_lost_original)
            continue;
        reminder->has_lost_original = true;
        run->events[EVENT_cuts_after_move] += !reminder->may_be_lost;
    }
}

/* A cut may take an original that was never synced. Once the broker has deleted the original, it owes the
 * copy. */
void reminders_end_life(enum ending ending)
{
    int64_t kept_end = stored_log_of(DELAY_TOPIC)->kept_end;

    if (ending != ENDING_POWER_CUT || run->syncs_everything)
        return;
    FOR_EACH_REMINDER (reminder)
        reminder->may_be_lost |= reminder->offset >= kept_end &&
                                 reminder->stored_us >= run->unsynced_since_us &&
                                 !reminder->has_lost_original;
}

static bool read_arrivals(struct client *client)
{
    struct fetched fetched = {.from = reminders->read_offset, .bytes_max = 1 << 20};

    if (!fetch_batches(client, TARGET_TOPIC, &fetched))
        return false;
    for (const struct fetched_record *got = fetched.records; got < fetched.records + fetched.count; got++) {
        if (got->content.id == FILLER_ID)
            continue;
        if (got->content.id >= reminders->count)
            finding("invented", "no client has sent the reminder at offset %" PRId64, got->offset);
        if (reminders->at[got->content.id].has_arrived)
            finding("reminder doubled", "reminder %u arrives twice", got->content.id);
        reminders->at[got->content.id].has_arrived = true;
    }
    reminders->read_offset = fetched.next;
    return fetched.next == fetched.end;
}

static bool end_delay(struct client *client)
{
    return set_fixed_config(client, DELAY_TOPIC, (struct fixed_config){DELAY_KEY, "0"});
}

static int find_owed_reminder(void)
{
    FOR_EACH_REMINDER (reminder) {
        if (reminder->stored_us != 0 && !reminder->may_be_lost && !reminder->has_arrived)
            return (int)(reminder - reminders->at);
    }
    return -1;
}

static bool count_moved_reminders(struct client *client)
{
    struct fetched fetched = {.bytes_max = 1};

    if (!fetch_batches(client, DELAY_TOPIC, &fetched))
        return false;
    FOR_EACH_REMINDER (reminder)
        run->events[EVENT_reminders_moved] +=
            reminder->stored_us != 0 && !reminder->may_be_lost && reminder->offset < fetched.start;
    return true;
}

void collect_reminders(struct client *client)
{
    int64_t deadline_us;

    if (!reminders->has_topics)
        return;
    insist(client, count_moved_reminders, "read the delay topic");
    insist(client, read_arrivals, "read the reminders");
    FOR_EACH_REMINDER (reminder) {
        if (reminder->has_arrived)
            finding("reminder early", "reminder %d arrives before it is due",
                    (int)(reminder - reminders->at));
    }
    insist(client, end_delay, "end the delay of the reminders");
    deadline_us = now_us() + 20 * SECOND;
    do {
        if (now_us() > deadline_us)
            finding("reminder missing", "reminder %d never arrives", find_owed_reminder());
        scheduler_sleep(500 * MS);
        insist(client, read_arrivals, "read the reminders");
    } while (find_owed_reminder() >= 0);
}
