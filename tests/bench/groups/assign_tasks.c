/* Times Penstock's assignor of Streams groups for assign_tasks.py, which describes the input and
 * the output. */
#include "common/bug.h"
#include "tests/harness/c/topologies.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static int read_number(void)
{
    int number;

    if (scanf("%d", &number) != 1)
        exit(0);
    return number;
}

static struct str read_word(struct arena *arena)
{
    char word[64];

    BUG_ON(scanf("%63s", word) != 1);
    return str_of(arena_str_dup(arena, str_of(word)));
}

static struct task_set read_tasks(struct arena *arena)
{
    struct task_set set = {.count = (size_t)read_number()};

    set.items = arena_array(arena, set.count, sizeof *set.items);
    for (size_t i = 0; i < set.count; i++) {
        set.items[i].subtopology = read_word(arena);
        set.items[i].partition = read_number();
    }
    return set;
}

static struct topology *read_topology(struct arena *arena)
{
    int subtopologies = read_number();
    int partitions = read_number();
    const char *text = "", *topics = "";
    struct topology *topology;

    for (int i = 0; i < subtopologies; i++) {
        text = arena_printf(arena, "%s%d <in%d =log%d;", text, i, i, i);
        topics = arena_printf(arena, "%s in%d/%d log%d/%d", topics, i, partitions, i, partitions);
    }
    topology = topology_of_text(text);
    configure_with_topics(topology, topics);
    return topology;
}

static void print_tasks(const struct task_set *set)
{
    for (size_t i = 0; i < set->count; i++)
        printf("%.*s %d ", STR_FORMAT(set->items[i].subtopology), set->items[i].partition);
    putchar('\n');
}

static int64_t thread_cpu_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

static void time_one_group(struct arena *input, struct arena *work)
{
    struct topology *topology = read_topology(input);
    int standbys = read_number();
    int64_t duration_ns = read_number() * INT64_C(1000000);
    uint32_t count = (uint32_t)read_number();
    struct sticky_member *members = arena_array(input, count, sizeof *members);
    int64_t began, spent, calls = 0;

    for (uint32_t i = 0; i < count; i++) {
        members[i].id = read_word(input);
        members[i].process_id = read_word(input);
        members[i].previous_active = read_tasks(input);
        members[i].previous_standby = read_tasks(input);
    }
    began = thread_cpu_ns();
    do {
        arena_clear(work);
        BUG_ON(sticky_assign(topology, members, count, standbys, work) != PST_OK);
        calls++;
        spent = thread_cpu_ns() - began;
    } while (spent < duration_ns);
    printf("%lld\n", (long long)(spent / calls));
    for (uint32_t i = 0; i < count; i++) {
        print_tasks(&members[i].active);
        print_tasks(&members[i].standby);
    }
    fflush(stdout);
    topology_free(topology);
}

int main(void)
{
    struct arena *input = arena_new(SIZE_MAX);
    struct arena *work = arena_new(SIZE_MAX);

    for (;;) {
        time_one_group(input, work);
        arena_clear(input);
    }
}
