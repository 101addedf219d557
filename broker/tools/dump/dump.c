/* penstock dump: segments, indexes, snapshots, checkpoints, as text or JSON. */
#include "broker/tools/dump/dump.h"
#include "broker/core/log/files/segment_gap.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/print.h"

#include <dirent.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static const char usage[] =
    "usage: penstock dump [OPTION]... FILE|DIRECTORY...\n"
    "\n"
    "Shows and checks the files of a Penstock or Apache Kafka data directory: CRCs, sizes, and the order of\n"
    "offsets and index entries.  A DIRECTORY stands for its files and those of its partitions.  The command\n"
    "needs no broker, and can read the files of a running one.\n"
    "\n"
    "  .log .checkpoint   record batches, and with -r their records; cluster metadata, group and\n"
    "                     transaction records are decoded\n"
    "  .seg               the batches of an object from tiered storage\n"
    "  .index .timeindex .txnindex .snapshot   the entries\n"
    "  checkpoints, meta.properties, partition.metadata   the text\n"
    "\n"
    "With --export it prints only the records of a partition's folder or of a segment, as JSON lines for\n"
    "produce -J.  It leaves out aborted transactions, and those that have no marker in that folder.\n"
    "\n"
    "With -q it shows only problems.  It exits with 1 if a file has a problem.\n";

static const char examples[] =
    "  penstock dump /var/lib/penstock/orders-0\n"
    "  penstock dump -r /var/lib/penstock/__cluster_metadata-0/00000000000000000000.log\n"
    "  penstock dump --export /var/lib/penstock/orders-0.aside-committed-* | penstock produce -J -t orders\n"
    "  penstock dump --verify /var/lib/penstock && echo all is well\n";

static const struct cli_flag flags[] = {
    {'r', "records", NULL, CLI_SWITCH(struct dump, records), NULL, "show the records of each batch"},
    {'o', "offset", "N", CLI_NUMBER(struct dump, from_offset, 0, INT64_MAX), NULL,
     "skip batches that end below offset N"},
    {'c', "count", "N", CLI_NUMBER(struct dump, count_max, 1, INT64_MAX), NULL,
     "show at most N batches or entries of each file"},
    {0, "verify", NULL, CLI_SWITCH(struct dump, verify), NULL,
     "like -q, and also check that a partition's files are consistent: missing segments, offsets across "
     "segments, index "
     "entries and checkpoints"},
    {0, "export", NULL, CLI_SWITCH(struct dump, export.is_on), NULL,
     "print the records as JSON lines that produce -J reads"},
    {0, "open-transactions", NULL, CLI_SWITCH(struct dump, export.includes_open), NULL,
     "with --export, also print the records of transactions without a marker"},
};

void dump_problem(struct dump *dump, int64_t position, const char *format, ...)
{
    va_list arguments;

    if (dump->export.is_first_pass)
        return;
    fflush(stdout);
    cli_progress_end(&dump->progress);
    cli_printf(stderr, "penstock dump: %s: at byte %lld: ", dump->path, (long long)position);
    va_start(arguments, format);
    cli_vprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    dump->problem_count++;
}

typedef bool (*dump_file_fn)(struct dump *dump, FILE *file);

/* Returns NULL if the name is not that of a file in a data directory. */
static dump_file_fn kind_of(const char *name)
{
    static const struct {
        const char *suffix;
        dump_file_fn show;
    } kinds[] = {
        {".log", dump_batches},
        {".seg", dump_batches},
        {".checkpoint", dump_batches},
        {".index", dump_offset_index},
        {".timeindex", dump_time_index},
        {".txnindex", dump_txn_index},
        {".snapshot", dump_producer_snapshot},
        {"-checkpoint", dump_text},
        {"meta.properties", dump_text},
        {"partition.metadata", dump_text},
    };
    size_t length = strlen(name);

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        size_t suffix = strlen(kinds[i].suffix);

        if (length >= suffix && strcmp(name + length - suffix, kinds[i].suffix) == 0)
            return kinds[i].show;
    }
    return NULL;
}

static void print_file(const struct dump *dump, const struct stat *info)
{
    if (dump->problems)
        return;
    if (dump->cli.json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "file", str_of(dump->path));
        json_put_number(json, "size", info->st_size);
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "== %s  %lld bytes\n", dump->path, (long long)info->st_size);
    }
}

static bool dump_file(struct dump *dump, const char *path, dump_file_fn show)
{
    FILE *file = fopen(path, "rb");
    struct stat info;
    bool shown = false;

    dump->path = path;
    if (file == NULL || fstat(fileno(file), &info) != 0) {
        cli_error(&dump->cli, "%s: %s", path, strerror(errno));
    } else {
        print_file(dump, &info);
        dump->file_count += !dump->export.is_first_pass;
        shown = show(dump, file);
        if (shown && ferror(file)) {
            cli_error(&dump->cli, "%s: %s", path, strerror(errno));
            shown = false;
        }
    }
    if (file != NULL)
        fclose(file);
    return shown;
}

#define DEPTH_MAX 2 /* the log directory and its partitions */

static bool dump_path(struct dump *dump, const char *path, unsigned depth);

static bool is_segment_name(const char *name)
{
    const char *dot = strrchr(name, '.');

    return dot != NULL && (strcmp(dot, ".log") == 0 || strcmp(dot, ".seg") == 0);
}

/* An export does not descend, because it would mix the records of different partitions. */
static bool is_interesting(const struct dump *dump, const char *directory, const char *name, unsigned depth)
{
    char path[4096];
    struct stat info;

    if (name[0] == '.' || snprintf(path, sizeof path, "%s/%s", directory, name) >= (int)sizeof path ||
        stat(path, &info) != 0)
        return false;
    if (dump->export.is_on)
        return !S_ISDIR(info.st_mode) && is_segment_name(name);
    return S_ISDIR(info.st_mode) ? depth < DEPTH_MAX : kind_of(name) != NULL;
}

static bool dump_directory(struct dump *dump, const char *path, unsigned depth)
{
    struct dirent **names;
    const struct unreplayed_segment *found =
        dump->verify || dump->export.is_on ? dump_unreplayed(dump, path) : NULL;
    const struct unreplayed_segment unreplayed = found != NULL ? *found : (struct unreplayed_segment){0};
    bool shown = true;
    int count;

    if (found != NULL) {
        cli_error(&dump->cli, "%s: " DATA_UNREPLAYED_TEXT "%s `penstock recover --replay %s`", path,
                  dump->export.is_on
                      ? "; first run"
                      : ", and only the older ones are verified. A start writes them back, and so does",
                  dump->data_dir.path);
        if (dump->export.is_on)
            return false;
    }
    count = scandir(path, &names, NULL, alphasort);
    if (count < 0) {
        cli_error(&dump->cli, "%s: %s", path, strerror(errno));
        return false;
    }
    dump->next_offset = 0;
    for (int i = 0; i < count; i++) {
        int64_t base_offset = -1;
        char inner[4096];
        bool is_unreplayed;

        segment_name_parse(names[i]->d_name, &base_offset);
        is_unreplayed =
            found != NULL && base_offset == unreplayed.base_offset && is_segment_name(names[i]->d_name);
        if (is_interesting(dump, path, names[i]->d_name, depth) &&
            (found == NULL || base_offset < unreplayed.base_offset || is_unreplayed)) {
            snprintf(inner, sizeof inner, "%s/%s", path, names[i]->d_name);
            dump->end_position = is_unreplayed ? unreplayed.position : -1;
            shown = dump_path(dump, inner, depth) && shown;
            dump->end_position = -1;
        }
        free(names[i]);
    }
    free(names);
    if (dump->verify && found == NULL)
        verify_partition(dump, path);
    return shown;
}

static bool dump_path(struct dump *dump, const char *path, unsigned depth)
{
    struct stat info;
    bool is_kept = text_ends_with(path, DAMAGED_FILE_SUFFIX); /* only if it is named */
    dump_file_fn show = is_kept ? dump_batches : kind_of(path);

    if (stat(path, &info) != 0) {
        cli_error(&dump->cli, "%s: %s", path, strerror(errno));
        return false;
    }
    if (S_ISDIR(info.st_mode))
        return dump_directory(dump, path, depth + 1);
    if (dump->export.is_on && !is_segment_name(path) && !is_kept) {
        cli_error(&dump->cli, "%s: --export needs a segment (.log, .seg) or a folder with segments", path);
        return false;
    }
    if (show == NULL) {
        cli_error(&dump->cli,
                  "%s: not a file of a data directory (.log .index .timeindex .txnindex .snapshot "
                  ".checkpoint meta.properties partition.metadata)",
                  path);
        return false;
    }
    return dump_file(dump, path, show);
}

static bool export_path(struct dump *dump, const char *path)
{
    export_begin(dump, path);
    if (!dump_path(dump, path, 0))
        return false;
    export_begin_printing(dump);
    return dump_path(dump, path, 0);
}

static int run_export(struct dump *dump)
{
    bool shown = true;

    if (dump->verify || dump->count_max >= 0)
        return cli_usage(&dump->cli, "--export cannot be combined with --verify or -c");
    dump->problems = true;
    for (int i = 0; i < dump->cli.argc; i++)
        shown = export_path(dump, dump->cli.argv[i]) && shown;
    if (shown && dump->file_count == 0) {
        cli_error(&dump->cli, "found no segments; name the folder of a partition, or of records set aside");
        shown = false;
    }
    return export_end(dump) && shown && dump->problem_count == 0 ? CLI_OK : CLI_FAILED;
}

/* Returns the number of bytes to read, for the progress bar. */
static uint64_t bytes_to_dump(const char *path, unsigned depth)
{
    struct dirent **names;
    struct stat info;
    uint64_t bytes = 0;
    int count;

    if (stat(path, &info) != 0)
        return 0;
    if (!S_ISDIR(info.st_mode))
        return kind_of(path) == dump_batches ? (uint64_t)info.st_size : 0;
    count = depth > DEPTH_MAX ? 0 : scandir(path, &names, NULL, NULL);
    for (int i = 0; i < count; i++) {
        char inner[4096];

        if (names[i]->d_name[0] != '.' &&
            snprintf(inner, sizeof inner, "%s/%s", path, names[i]->d_name) < (int)sizeof inner)
            bytes += bytes_to_dump(inner, depth + 1);
        free(names[i]);
    }
    if (count > 0)
        free(names);
    return bytes;
}

static void print_verdict(const struct dump *dump)
{
    if (dump->cli.json) {
        struct buf *json = json_line_begin();

        json_put_number(json, "files", (int64_t)dump->file_count);
        json_put_number(json, "bytes", (int64_t)dump->bytes);
        json_put_number(json, "problems", (int64_t)dump->problem_count);
        json_line_end(stdout);
    } else if (!dump->cli.quiet && dump->problem_count == 0) {
        printf("%llu files with %llu bytes of records: all is well\n", (unsigned long long)dump->file_count,
               (unsigned long long)dump->bytes);
    }
}

static int run_dump(struct dump *dump)
{
    bool shown = true;

    if (dump->cli.argc == 0)
        return cli_usage(&dump->cli, "expected a file or a directory");
    if (dump->export.is_on)
        return run_export(dump);
    if (dump->export.includes_open)
        return cli_usage(&dump->cli, "--open-transactions needs --export");
    dump->problems = dump->cli.quiet || dump->verify;
    for (int i = 0; i < dump->cli.argc && dump->verify; i++)
        dump->bytes_total += bytes_to_dump(dump->cli.argv[i], 0);
    cli_progress_start(&dump->progress, &dump->cli);
    dump->progress.shown = dump->progress.shown && dump->problems;
    for (int i = 0; i < dump->cli.argc; i++)
        shown = dump_path(dump, dump->cli.argv[i], 0) && shown;
    cli_progress_end(&dump->progress);
    if (shown && dump->file_count == 0) {
        cli_error(&dump->cli, "found no segment, index or checkpoint files");
        shown = false;
    }
    if (dump->verify && shown)
        print_verdict(dump);
    if (dump->problem_count > 0)
        cli_error(&dump->cli, "%llu problems in %llu files; penstock recover shows the remedies",
                  (unsigned long long)dump->problem_count, (unsigned long long)dump->file_count);
    return shown && dump->problem_count == 0 ? CLI_OK : CLI_FAILED;
}

static const struct cli_syntax syntax = {
    .command = "dump", .usage = usage, .examples = examples, CLI_FLAGS(flags), .without = "bFXt"};

int cli_dump(int argc, char **argv)
{
    struct dump dump = {.from_offset = -1, .count_max = -1, .end_position = -1};
    int code = cli_read(&dump.cli, &syntax, argc, argv, &dump);

    if (code == CLI_OK)
        code = run_dump(&dump);
    data_dir_close(&dump.data_dir);
    workers_free(dump.workers);
    cli_end(&dump.cli);
    return code;
}
