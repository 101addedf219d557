#include "protocol/ops/transactions/holder.h"

#include "common/json/json_writer.h"
#include "common/list.h"
#include "common/minmax.h"
#include "common/text/units.h"
#include "protocol/api.h"
#include "protocol/ops/transactions/transactions.h"

#include <inttypes.h>
#include <stdio.h>

#define PLAIN_SHELL_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:=,/@+%"

void holder_take_older(struct txn_holder *holder, const struct record_range *range)
{
    const struct list_offsets_response_partition_response *listed = range->listed;

    if (range->error != KAFKA_NONE || listed == NULL || listed->holder_producer_id < 0 ||
        (holder_exists(holder) && holder->open_ms >= listed->holder_open_ms))
        return;
    *holder = (struct txn_holder){.partition = range->partition,
                                  .producer_id = listed->holder_producer_id,
                                  .open_ms = listed->holder_open_ms,
                                  .is_hanging = listed->has_hanging_txn};
    snprintf(holder->topic, sizeof holder->topic, "%.*s", STR_FORMAT(range->topic));
}

/* ---- asking the coordinators ---- */

struct impatient_sender {
    struct request_sender base;
    struct request_sender *sender;
};

static enum kafka_error send_impatiently(struct request_sender *base, const struct outgoing_request *outgoing)
{
    struct request_sender *sender = CONTAINER_OF(base, struct impatient_sender, base)->sender;

    return sender->send(sender, outgoing);
}

static bool refuse_pause(struct request_sender *base, int64_t wait_us)
{
    (void)base;
    (void)wait_us;
    return false;
}

/* A hanging transaction's producer may have begun another one, whose abort would not help. */
static bool is_txn_of_holder(const struct described_txn *txn, const struct txn_holder *holder)
{
    for (int32_t i = 0; txn->facts.producer_id == holder->producer_id && i < txn->facts.topics_count; i++) {
        const struct describe_transactions_response_topic_data *topic = &txn->facts.topics[i];

        for (int32_t k = 0; str_equal_text(topic->topic, holder->topic) && k < topic->partitions_count; k++)
            if (topic->partitions[k] == holder->partition)
                return true;
    }
    return false;
}

static void name_holder(struct txn_holder *holder, const struct txn_list *list, struct arena *arena)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct described_txn *txn = &list->at[i];

        if (!is_txn_of_holder(txn, holder))
            continue;
        holder->id = str_of_bytes(arena_str_dup(arena, txn->facts.transactional_id),
                                  txn->facts.transactional_id.length);
        holder->is_abortable = described_txn_is_abortable(txn);
        holder->open_ms = max_i64(holder->open_ms, described_txn_open_ms(txn, clock_wall_ms(&real_clock)));
        if (holder->id.at == NULL)
            holder->id = str_null();
    }
}

static struct txn_holder *holder_at(struct txn_holder *first, size_t index, size_t stride)
{
    return (struct txn_holder *)(void *)((char *)first + index * stride);
}

void holders_name(struct request_sender *sender, struct arena *arena, struct txn_holder *first, size_t count,
                  size_t stride)
{
    struct impatient_sender once = {{send_impatiently, refuse_pause}, sender};
    struct blocking_client client = {0};
    struct txn_list list = {.client = &client, .producer_ids = arena_array(arena, count, sizeof(int64_t))};
    struct metadata_request no_topics = {0};
    struct metadata_response cluster = {0};

    for (size_t i = 0; list.producer_ids != NULL && i < count; i++)
        if (holder_exists(holder_at(first, i, stride)))
            list.producer_ids[list.producer_count++] = holder_at(first, i, stride)->producer_id;
    if (list.producer_count > 0 && blocking_client_init(&client, &once.base, &real_clock) &&
        sender->send(sender, &(struct outgoing_request){TO_ANY_BROKER, API_METADATA, 12, &no_topics, &cluster,
                                                        client.arena}) == KAFKA_NONE) {
        for (int32_t i = 0; i < cluster.brokers_count && list.count < (size_t)list.producer_count; i++)
            if (txn_list_add(&list, cluster.brokers[i].node_id) != KAFKA_NONE)
                continue; /* its transactions stay without a name */
        for (size_t i = 0; i < count; i++)
            name_holder(holder_at(first, i, stride), &list, arena);
    }
    blocking_client_free(&client);
}

size_t holders_of_health(struct request_sender *sender, struct arena *arena,
                         const struct cluster_health *health, enum health_check check,
                         struct txn_holder ret[HOLDERS_OF_HEALTH_MAX],
                         int32_t ret_leaders[HOLDERS_OF_HEALTH_MAX])
{
    struct record_range *ranges = arena_array(arena, health->problem_count, sizeof *ranges);
    size_t range_count = 0, count = 0;

    for (size_t i = 0; ranges != NULL && i < health->problem_count; i++) {
        const struct replica_problem *problem = &health->problems[i];

        if (problem->check == check)
            ranges[range_count++] = (struct record_range){problem->topic, problem->partition, problem->broker,
                                                          -1, .gaps_from = INT64_MAX};
    }
    ranges_ask(&(struct records_client){sender, arena}, STEP_END, ranges, range_count);
    for (size_t i = 0; i < range_count && count < HOLDERS_OF_HEALTH_MAX; i++) {
        size_t same = 0;

        ret[count] = (struct txn_holder){0};
        holder_take_older(&ret[count], &ranges[i]);
        ret_leaders[count] = ranges[i].leader;
        while (ret[same].producer_id != ret[count].producer_id)
            same++;
        count += holder_exists(&ret[count]) && same == count;
    }
    holders_name(sender, arena, ret, count, sizeof *ret);
    return count;
}

/* ---- showing ---- */

/* A producer chooses its id, so a shell must not interpret it. */
static void append_shell_word(struct str word, struct buf *to)
{
    bool is_plain = true, needs_escapes = false;

    for (size_t i = 0; i < word.length; i++) {
        unsigned char byte = (unsigned char)word.at[i];

        is_plain &= byte != '\0' && strchr(PLAIN_SHELL_BYTES, byte) != NULL;
        needs_escapes |= byte < ' ' || byte > '~' || byte == '\'';
    }
    buf_append_text(to, is_plain ? "" : needs_escapes ? "$'" : "'");
    for (size_t i = 0; i < word.length; i++) {
        unsigned char byte = (unsigned char)word.at[i];

        if (needs_escapes && (byte < ' ' || byte > '~' || byte == '\'' || byte == '\\'))
            buf_printf(to, "\\x%02x", byte);
        else
            buf_put_u8(to, byte);
    }
    buf_append_text(to, is_plain ? "" : "'");
}

static bool has_ending_command(const struct txn_holder *holder)
{
    return str_is_null(holder->id) ? holder->is_hanging : holder->is_abortable;
}

/* A name that begins like a flag goes last, after "--". */
static void append_ending_command(const struct txn_holder *holder, const char *cluster_flags, struct buf *to)
{
    bool has_id = !str_is_null(holder->id);
    struct str name = has_id ? holder->id : str_of(holder->topic);
    const char *flags = has_id ? "--execute" : "--older-than 0s --execute";

    buf_printf(to, "penstock transactions %s ", has_id ? "abort" : "hanging");
    if (str_starts_with(name, "-"))
        buf_printf(to, "%s%s -- ", flags, cluster_flags);
    append_shell_word(name, to);
    if (!str_starts_with(name, "-"))
        buf_printf(to, " %s%s", flags, cluster_flags);
}

void holder_describe(const struct txn_holder *holder, const char *cluster_flags, struct buf *to)
{
    int64_t ms = holder->open_ms;
    char age[UNITS_TEXT_BYTES];

    if (str_is_null(holder->id))
        buf_printf(to, "a transaction of producer %" PRId64, holder->producer_id);
    else
        buf_printf(to, "the transaction '%.*s'", STR_FORMAT(holder->id));
    buf_printf(to, ", which has been open for %s%s in %s %" PRId32 ". ",
               str_is_null(holder->id) ? "at least " : "",
               ms == 0 ? "0s" : units_format_duration(ms < 1000 ? ms : ms - ms % 1000, age), holder->topic,
               holder->partition);
    if (has_ending_command(holder)) {
        buf_append_text(to, str_is_null(holder->id) ? "The broker cannot end it. As a super user, run: "
                                                    : "If its producer is gone or stuck, run: ");
        append_ending_command(holder, cluster_flags, to);
    } else if (str_is_null(holder->id)) {
        buf_append_text(to, "No coordinator lists it for you: its id needs the permission Describe on that "
                            "transactional id, and a coordinator that is up");
    } else {
        buf_append_text(to, "It is ending, and waits for the leaders of its partitions");
    }
}

void holder_put(const struct txn_holder *holder, struct buf *to)
{
    struct buf command;

    if (!holder_exists(holder))
        return;
    buf_init(&command, HOLDER_TEXT_BYTES_MAX);
    if (has_ending_command(holder))
        append_ending_command(holder, "", &command);
    json_open(to, "held_by", '{');
    json_put_text(to, "transactional_id", holder->id);
    json_put_number(to, "producer_id", holder->producer_id);
    json_put_number(to, "open_ms", holder->open_ms);
    json_put_text(to, "topic", str_of(holder->topic));
    json_put_number(to, "partition", holder->partition);
    json_put_bool(to, "hanging", holder->is_hanging);
    json_put_text(to, "command",
                  command.length > 0 && command.status == PST_OK ? buf_view(&command) : str_null());
    json_close(to, '}');
    buf_free(&command);
}
