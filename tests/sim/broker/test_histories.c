/* Runs random histories of a whole broker against a model. tests/sim/README.md explains them. */
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/broker/known.h"
#include "tests/sim/broker/life.h"
#include "tests/sim/broker/shrink.h"
#include "tests/sim/crash_disk.h"

#include <err.h>
#include <getopt.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define FIXED_SEEDS  60 /* unless $PENSTOCK_HISTORIES has another number */
#define KNOWN_SEEDS  20 /* the most that may be needed to meet a known finding */
#define REPEAT_EVERY 10 /* of the fixed seeds; a search repeats a tenth as many */
#define USAGE                                                                                                \
    "usage: test_histories [--seed N] [--count N | --search SECONDS] [--steps N,N,...] [--trace] [--known] " \
    "[--keep-going] [--kinds NAME,NAME,...]"

static struct {
    const char *program;
    uint64_t seed, count;
    int64_t seconds;
    const char *steps, *kinds;
    bool keeps_going; /* and does not shrink */
    bool is_fixed;
    struct run_options run;
} command;

static struct {
    unsigned histories, failures, with_known;
    uint64_t events[EVENT_COUNT];
} totals;

#define EVENT_NAME(name) #name,
static const char *const event_names[] = {EVENTS(EVENT_NAME)};
static char wanted_kind[FINDING_KIND_BYTES];

static uint64_t number_of(const char *text)
{
    if (text[0] == '\0' || text[strspn(text, "0123456789")] != '\0')
        errx(2, "\"%s\" is not a number\n" USAGE, text);
    return strtoull(text, NULL, 10);
}

static void read_command(int argc, char **argv)
{
    static const struct option flags[] = {
        {"seed", 1, NULL, 's'},       {"count", 1, NULL, 'c'}, {"search", 1, NULL, 'S'},
        {"steps", 1, NULL, 'p'},      {"trace", 0, NULL, 't'}, {"known", 0, NULL, 'k'},
        {"keep-going", 0, NULL, 'g'}, {"kinds", 1, NULL, 'K'}, {0}};
    const char *fixed_count = getenv("PENSTOCK_HISTORIES");

    command.program = argv[0];
    command.is_fixed = argc == 1;
    command.seed =
        command.is_fixed ? 1 : dice_of((uint64_t)time(NULL) << 22 | (uint64_t)getpid()).state >> 20;
    command.count = !command.is_fixed ? 1 : fixed_count != NULL ? number_of(fixed_count) : FIXED_SEEDS;
    command.seconds = INT32_MAX;
    for (int flag; (flag = getopt_long(argc, argv, "", flags, NULL)) != -1;) {
        switch (flag) {
        case 's':
            command.seed = number_of(optarg);
            break;
        case 'c':
            command.count = number_of(optarg);
            break;
        case 'S':
            command.seconds = (int64_t)number_of(optarg);
            command.count = UINT64_MAX;
            break;
        case 'p':
            command.steps = optarg;
            break;
        case 'K':
            command.kinds = optarg;
            break;
        case 't':
            command.run.is_verbose = true;
            break;
        case 'k':
            command.run.reports_known = true;
            break;
        case 'g':
            command.keeps_going = true;
            break;
        default:
            errx(2, USAGE);
        }
    }
    if (optind < argc)
        errx(2, USAGE);
}

static void keep_listed_steps(struct history *history)
{
    char *list = strdup(command.steps), *rest = NULL;
    unsigned drawn = history->count;
    uint64_t lowest = 0;

    history->count = 0;
    for (char *word = strtok_r(list, ",", &rest); word != NULL; word = strtok_r(NULL, ",", &rest)) {
        uint64_t number = number_of(word);

        if (number < lowest || number >= drawn)
            errx(2, "--steps takes rising numbers below %u", drawn);
        history->steps[history->count++] = history->steps[number];
        lowest = number + 1;
    }
    free(list);
}

static bool has_wanted_finding(const struct history *history)
{
    return !history_run(history, &command.run) && strcmp(run->finding_kind, wanted_kind) == 0;
}

static void shrink_and_print(struct history *history)
{
    strcpy(wanted_kind, run->finding_kind);
    history_shrink(history, has_wanted_finding);
    history_run(history, &command.run);
    printf("With %u steps: %s\n", history->count, run->finding);
    for (unsigned i = 0; i < history->count; i++)
        printf("  %3u %s\n", history->steps[i].number, history->steps[i].kind->name);
    printf("To repeat it: %s --trace%s --seed %" PRIu64 " --steps=", command.program,
           command.run.reports_known ? " --known" : "", history->seed);
    for (unsigned i = 0; i < history->count; i++)
        printf("%s%u", i > 0 ? "," : "", history->steps[i].number);
    if (command.kinds != NULL)
        printf(" --kinds='%s'", command.kinds);
    putchar('\n');
}

static bool repeats_exactly(const struct history *history)
{
    uint64_t digest = run->digest;

    if (history_run(history, &command.run) && run->digest == digest)
        return true;
    printf("seed %" PRIu64 ": two runs differ; compare their output with --trace\n", history->seed);
    return false;
}

static bool run_seed(uint64_t seed)
{
    struct history history;
    bool has_passed;

    history_draw(seed, command.kinds, &history);
    if (command.steps != NULL)
        keep_listed_steps(&history);
    has_passed = history_run(&history, &command.run);
    totals.histories++;
    totals.with_known += run->known_met != 0;
    for (unsigned i = 0; i < EVENT_COUNT; i++)
        totals.events[i] += run->events[i];
    if (has_passed)
        return totals.histories % (command.is_fixed ? REPEAT_EVERY : 10 * REPEAT_EVERY) != 0 ||
               repeats_exactly(&history);
    printf("seed %" PRIu64 ": %s: %s\n", seed, run->finding_kind, run->finding);
    if (!command.keeps_going && !command.run.is_verbose)
        shrink_and_print(&history);
    return false;
}

static double cpu_seconds(int who)
{
    struct rusage used;

    getrusage(who, &used);
    return (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
           (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
}

static void print_totals(void)
{
    double seconds = cpu_seconds(RUSAGE_SELF) + cpu_seconds(RUSAGE_CHILDREN);

    for (unsigned i = 0; i < EVENT_COUNT; i++)
        printf("%s=%" PRIu64 "%c", event_names[i], totals.events[i], i + 1 < EVENT_COUNT ? ' ' : '\n');
    printf("%u histories from seed %" PRIu64
           " in %.1f CPU seconds (%.0f an hour): %u failed, %u had known findings\n",
           totals.histories, command.seed, seconds, totals.histories * 3600.0 / seconds, totals.failures,
           totals.with_known);
}

static bool has_reached_everything(void)
{
    for (unsigned i = 0; i < EVENT_COUNT; i++) {
        if (totals.events[i] == 0) {
            printf("no history has reached %s\n", event_names[i]);
            return false;
        }
    }
    return true;
}

/* Any change of the broker changes what a seed does, and few ordinary histories meet a known finding. So its
 * entry names the kinds of steps that lead to it, and this draws histories from those. */
static bool meets_known_finding(unsigned index)
{
    command.kinds = known_at(index)->met_by;
    for (uint64_t seed = 1; seed <= KNOWN_SEEDS; seed++) {
        if (!run_seed(seed))
            return false;
        if ((run->known_met >> index & 1) != 0) {
            printf("--seed %" PRIu64 " --kinds='%s' meets [%s]\n", seed, command.kinds,
                   known_at(index)->name);
            return true;
        }
    }
    printf("its met_by no longer finds [%s]; if that fault is fixed, delete it from " KNOWN_LIST "\n",
           known_at(index)->name);
    return false;
}

static bool has_two_certain_steps(const struct history *history)
{
    unsigned count = 0;

    for (unsigned i = 0; i < history->count; i++)
        count += history->steps[i].number == 17 || history->steps[i].number == 140;
    return count == 2;
}

static void check_shrinking(void)
{
    struct history history;

    history_draw(1, NULL, &history);
    history_shrink(&history, has_two_certain_steps);
    if (history.count != 2 || !has_two_certain_steps(&history))
        errx(1, "shrinking has not left exactly the two steps that matter");
}

int main(int argc, char **argv)
{
    static char *scratch;
    char root[PATH_MAX];
    time_t began = time(NULL);
    bool has_passed;

    setlinebuf(stdout);
    read_command(argc, argv);
    known_load();
    check_shrinking();
    scratch = crash_disk_in_memory();
    snprintf(root, sizeof root, "%s/data", scratch);
    command.run.root = root;
    for (uint64_t i = 0; i < command.count && time(NULL) - began <= command.seconds; i++) {
        totals.failures += !run_seed(command.seed + i);
        if (totals.failures > 0 && !command.keeps_going)
            break;
    }
    print_totals();
    has_passed = totals.failures == 0 && (!command.is_fixed || has_reached_everything());
    for (unsigned i = 0; has_passed && command.is_fixed && known_at(i) != NULL; i++)
        has_passed = meets_known_finding(i);
    temp_dir_remove(scratch);
    return !has_passed;
}
