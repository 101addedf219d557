/* penstock du: the disk usage of topics, as brokers report it or as measured in data directories. */
#include "client/cli/du.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"

#include "common/array.h"
#include "common/hashmap.h"
#include "common/str.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static const char usage[] =
    "usage: penstock du [OPTION]... [TOPIC]...\n"
    "       penstock du -d DIRECTORY [OPTION]... [TOPIC]...\n"
    "       penstock du -l [OPTION]...\n"
    "\n"
    "Shows the size of each topic's records as the brokers report it, largest last.  With -d it measures\n"
    "the files of a Penstock or Apache Kafka data directory instead, including indexes, space that is\n"
    "allocated ahead, and files that await deletion.  These columns appear where they are needed:\n"
    "  MAPPED     busy partitions that the broker writes through mapped memory\n"
    "  DELETED    the part of the size that deleted records hold until their segments are removed\n"
    "  IN BUCKET  the size of a tiered or backed-up topic in the bucket; SIZE is on the brokers' disks\n"
    "  TO UPLOAD  the size of the sealed segments that wait for their upload\n"
    "Under a disk limit, the last lines show its use, and how far back the records reach.\n";

static const char examples[] = "  penstock du\n"
                               "  penstock du -p orders\n"
                               "  penstock du -d /var/lib/penstock\n";

#define DIRECTORIES_MAX       64u
#define MAPPED_AHEAD_BYTES    65536u /* what a broker allocates for a slow partition */
#define NOTED_AHEAD_BYTES_MIN (1u << 20)

struct du_row {
    char *name; /* the topic, or "topic-N" */
    uint64_t bytes;
    uint64_t deleted_bytes; /* a part of `bytes` */
    uint64_t partitions;
    uint64_t mapped; /* partitions that are written through mapped memory */
    uint64_t remote_bytes;
    uint64_t backlog_bytes;
    bool is_remote_unknown; /* a leader has not listed its objects yet */
};

struct du {
    struct cli cli;
    const char *directories[DIRECTORIES_MAX];
    unsigned directory_count;
    bool by_partition;
    bool by_directory;
    bool whole_bytes;
    const struct pst_log_dirs *reported; /* NULL with -d */
    struct hashmap *index;               /* name to row */
    struct du_row **rows;
    size_t count;
    size_t capacity;
};

static bool add_du_directory(void *arg, const char *path)
{
    struct du *du = arg;

    if (du->directory_count == DIRECTORIES_MAX) {
        cli_error(&du->cli, "more than %u directories", DIRECTORIES_MAX);
        return false;
    }
    du->directories[du->directory_count++] = path;
    return true;
}

static const struct cli_flag flags[] = {
    {'d', "data", "DIR", CLI_EACH(add_du_directory), NULL, "measure this entry of log.dirs; may be repeated"},
    {'p', "partitions", NULL, CLI_SWITCH(struct du, by_partition), NULL, "print one line per partition"},
    {'l', "log-dirs", NULL, CLI_SWITCH(struct du, by_directory), NULL,
     "print the used and free space of each log directory"},
    {'B', "bytes", NULL, CLI_SWITCH(struct du, whole_bytes), NULL, "print exact bytes instead of 1.2 GB"},
};

/* ---- counting ---- */

static bool du_wants_topic(const struct du *du, struct str topic)
{
    for (int i = 0; i < du->cli.argc; i++)
        if (str_equal_text(topic, du->cli.argv[i]))
            return true;
    return du->cli.argc == 0;
}

static struct du_row *find_row(struct du *du, const char *name)
{
    struct du_row *row = hashmap_get(du->index, str_of(name));

    if (row != NULL)
        return row;
    row = calloc(1, sizeof *row);
    if (!ARRAY_RESERVE(du->rows, du->capacity, du->count + 1) || row == NULL ||
        (row->name = strdup(name)) == NULL || hashmap_put(du->index, str_of(name), row) != PST_OK) {
        fprintf(stderr, "penstock du: out of memory\n");
        exit(CLI_FAILED);
    }
    du->rows[du->count++] = row;
    return row;
}

/* Returns NULL if the topic is not wanted. */
static struct du_row *row_of_partition(struct du *du, struct str topic, int32_t partition)
{
    char name[NAME_MAX + 16];

    if (!du_wants_topic(du, topic))
        return NULL;
    if (du->by_partition)
        snprintf(name, sizeof name, "%.*s-%d", STR_FORMAT(topic), partition);
    else
        snprintf(name, sizeof name, "%.*s", STR_FORMAT(topic));
    return find_row(du, name);
}

static void count_remote_size(struct du *du, const struct pst_remote_size *size)
{
    struct du_row *row = row_of_partition(du, str_of(size->topic), size->partition);

    if (row == NULL)
        return;
    if (size->remote_bytes < 0)
        row->is_remote_unknown = true;
    else
        row->remote_bytes += (uint64_t)size->remote_bytes;
    row->backlog_bytes += (uint64_t)size->backlog_bytes;
}

static void count_partition(struct du *du, struct str topic, int32_t partition, uint64_t bytes,
                            uint64_t deleted_bytes, bool mapped)
{
    struct du_row *row = row_of_partition(du, topic, partition);

    if (row == NULL)
        return;
    row->bytes += bytes;
    row->deleted_bytes += deleted_bytes;
    row->partitions++;
    row->mapped += mapped;
}

static bool query_broker_usage(struct du *du)
{
    const struct pst_log_dirs *found;
    struct pst_error error;
    bool whole = true;

    if (!cli_connect(&du->cli))
        return false;
    if (pst_describe_log_dirs(du->cli.client, -1, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(&du->cli, "describe log directories", &error);
        return false;
    }
    for (size_t i = 0; i < found->count; i++) {
        const struct pst_log_dir *dir = &found->dirs[i];

        if (dir->code != 0) {
            cli_error(&du->cli, "broker %d, %s: %s", dir->broker, dir->path, pst_err_text(dir->code));
            whole = false;
        }
        for (size_t k = 0; k < dir->replica_count; k++)
            count_partition(du, str_of(dir->replicas[k].topic), dir->replicas[k].partition,
                            (uint64_t)dir->replicas[k].size_bytes, (uint64_t)found->deleted_bytes[i][k],
                            dir->replicas[k].mapped);
    }
    for (size_t i = 0; i < found->remote_size_count; i++)
        count_remote_size(du, &found->remote_sizes[i]);
    if (found->stray_bytes > 0 && du->cli.argc == 0)
        find_row(du, "(stray folders)")->bytes = (uint64_t)found->stray_bytes;
    du->reported = found;
    return whole;
}

/* Parses "orders-12", "orders-12.<32 hex>-delete" and "orders-12.ID-stray". */
static bool parse_du_dir(const char *name, struct str *ret_topic, int32_t *ret_partition)
{
    size_t length = strlen(name);
    const char *dot = strrchr(name, '.');
    const char *dash;
    int64_t number;

    if (length > 40 && dot != NULL &&
        (strcmp(name + length - 7, "-delete") == 0 || strcmp(name + length - 6, "-stray") == 0))
        length = (size_t)(dot - name);
    dash = memrchr(name, '-', length);
    if (dash == NULL || dash == name ||
        !str_parse_i64(str_of_bytes(dash + 1, length - (size_t)(dash + 1 - name)), &number) || number < 0 ||
        number > INT32_MAX)
        return false;
    *ret_topic = str_of_bytes(name, (size_t)(dash - name));
    *ret_partition = (int32_t)number;
    return true;
}

/* Counts allocated blocks, because a preallocated index has a large size but few blocks. */
static bool sum_files(int directory_fd, const char *name, uint64_t *ret_bytes)
{
    int fd = openat(directory_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *listing = fd < 0 ? NULL : fdopendir(fd);
    struct dirent *entry;

    *ret_bytes = 0;
    if (listing == NULL)
        return errno == ENOENT ||
               errno == ENOTDIR; /* deleted meanwhile, or a file that is named like a partition */
    while ((entry = readdir(listing)) != NULL) {
        struct stat info;

        if (fstatat(fd, entry->d_name, &info, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(info.st_mode))
            *ret_bytes += (uint64_t)info.st_blocks * 512;
    }
    closedir(listing);
    return true;
}

static bool count_directory(struct du *du, const char *path)
{
    DIR *listing = opendir(path);
    struct dirent *entry;
    bool whole = listing != NULL;
    unsigned partitions = 0;

    while (listing != NULL && (entry = readdir(listing)) != NULL) {
        struct str topic;
        int32_t partition;
        uint64_t bytes;

        if (!parse_du_dir(entry->d_name, &topic, &partition))
            continue;
        partitions++;
        if (sum_files(dirfd(listing), entry->d_name, &bytes)) {
            count_partition(du, topic, partition, bytes, 0, false);
        } else {
            cli_error(&du->cli, "%s/%s: %s", path, entry->d_name, strerror(errno));
            whole = false;
        }
    }
    if (listing == NULL)
        cli_error(&du->cli, "%s: %s", path, strerror(errno));
    else if (partitions == 0)
        cli_error(&du->cli, "%s has no partitions; expected a data directory (log.dirs)", path);
    if (listing != NULL)
        closedir(listing);
    return whole && partitions > 0;
}

/* ---- printing ---- */

static int by_size(const void *left, const void *right)
{
    const struct du_row *a = *(struct du_row *const *)left;
    const struct du_row *b = *(struct du_row *const *)right;

    if (a->bytes != b->bytes)
        return a->bytes < b->bytes ? -1 : 1;
    return strcmp(a->name, b->name);
}

void du_add_size_cell(bool whole_bytes, int64_t bytes)
{
    (whole_bytes ? table_number : table_size)(bytes);
}

static bool has_remote_sizes(const struct du_row *row)
{
    return row->is_remote_unknown || row->remote_bytes > 0 || row->backlog_bytes > 0;
}

static void add_du_row(const struct du *du, const struct du_row *row, const struct du_row *total)
{
    int64_t remote_bytes = row->is_remote_unknown ? -1 : (int64_t)row->remote_bytes;
    struct buf *json = table_json();

    table_text(row->name);
    du_add_size_cell(du->whole_bytes, (int64_t)row->bytes);
    if (!du->by_partition)
        table_number((int64_t)row->partitions);
    if (total->mapped > 0)
        table_number((int64_t)row->mapped);
    if (total->deleted_bytes > 0)
        du_add_size_cell(du->whole_bytes, (int64_t)row->deleted_bytes);
    if (has_remote_sizes(total)) {
        du_add_size_cell(du->whole_bytes, remote_bytes);
        table_append("%s", row->is_remote_unknown ? "unknown" : "");
        du_add_size_cell(du->whole_bytes, (int64_t)row->backlog_bytes);
    }
    json_put_number(json, "partitions", (int64_t)row->partitions);
    if (du->directory_count == 0)
        json_put_number(json, "mapped", (int64_t)row->mapped);
    if (row->deleted_bytes > 0)
        json_put_number(json, "deleted_bytes", (int64_t)row->deleted_bytes);
    if (has_remote_sizes(row)) {
        json_put_known(json, "remote_bytes", remote_bytes);
        json_put_number(json, "backlog_bytes", (int64_t)row->backlog_bytes);
    }
    table_end_row();
}

/* The table has only the columns that some row needs. */
static void print_du_rows(const struct du *du, const struct du_row *total)
{
    bool has_total = !du->cli.json && !du->cli.quiet && du->count > 1;
    char headings[128];

    snprintf(headings, sizeof headings, "%s%s%s%s",
             du->by_partition ? "*PARTITION:partition,>SIZE:bytes" : "*TOPIC:topic,>SIZE:bytes,>PARTITIONS",
             total->mapped > 0 ? ",>MAPPED" : "", total->deleted_bytes > 0 ? ",>DELETED" : "",
             has_remote_sizes(total) ? ",>IN BUCKET,>TO UPLOAD" : "");
    table_begin(&du->cli, headings);
    for (size_t i = 0; i < du->count + has_total; i++)
        add_du_row(du, i < du->count ? du->rows[i] : total, total);
    table_end();
    if (total->is_remote_unknown && !du->cli.json && !du->cli.quiet)
        puts("`penstock cluster status` says why a size in the bucket is unknown.");
}

/* Says so if the space that mapped partitions hold is large beside their records. */
static void note_space_ahead(const struct du_row *total)
{
    uint64_t ahead_bytes = total->mapped * MAPPED_AHEAD_BYTES;

    if (ahead_bytes >= NOTED_AHEAD_BYTES_MIN && ahead_bytes > total->bytes / 10)
        fputs("These sizes count only records. Each mapped partition also holds about 64 kB for its next "
              "records, or more if it is busy; `penstock du -l` shows the free space.\n",
              stderr);
}

static int run_du(struct du *du)
{
    struct du_row total = {.name = (char[]){"total"}};
    bool whole = true;

    if (du->directory_count > 0 && du->cli.broker_named)
        return cli_usage(&du->cli, "give either -d (measure files) or -b (query a broker), not both");
    if (du->by_directory && (du->directory_count > 0 || du->by_partition || du->cli.argc > 0))
        return cli_usage(&du->cli, "-l shows whole directories and cannot be combined with -d, -p or TOPIC");
    if (du->by_directory)
        return du_show_dirs(&du->cli, du->whole_bytes);
    du->index = hashmap_new();
    if (du->index == NULL)
        return CLI_FAILED;
    if (du->directory_count == 0)
        whole = query_broker_usage(du);
    for (unsigned i = 0; i < du->directory_count; i++)
        whole = count_directory(du, du->directories[i]) && whole;
    if (du->count > 0)
        qsort(du->rows, du->count, sizeof(struct du_row *), by_size);
    for (size_t i = 0; i < du->count; i++) {
        total.bytes += du->rows[i]->bytes;
        total.deleted_bytes += du->rows[i]->deleted_bytes;
        total.partitions += du->rows[i]->partitions;
        total.mapped += du->rows[i]->mapped;
        total.remote_bytes += du->rows[i]->remote_bytes;
        total.backlog_bytes += du->rows[i]->backlog_bytes;
        total.is_remote_unknown |= du->rows[i]->is_remote_unknown;
    }
    print_du_rows(du, &total);
    for (int i = 0; i < du->cli.argc && !du->by_partition; i++)
        if (hashmap_get(du->index, str_of(du->cli.argv[i])) == NULL) {
            cli_error(&du->cli, "%s: no such topic", du->cli.argv[i]);
            whole = false;
        }
    if (!du->cli.json && !du->cli.quiet && du->cli.argc == 0 && du->reported != NULL)
        du_print_limits(du->reported, du->whole_bytes);
    if (!du->cli.json && !du->cli.quiet)
        note_space_ahead(&total);
    return whole ? CLI_OK : CLI_FAILED;
}

static const struct cli_syntax syntax = {
    .command = "du", .usage = usage, .examples = examples, CLI_FLAGS(flags)};

int cli_du(int argc, char **argv)
{
    struct du du = {0};
    int code = cli_read(&du.cli, &syntax, argc, argv, &du);

    if (code == CLI_OK)
        code = run_du(&du);
    for (size_t i = 0; i < du.count; i++) {
        free(du.rows[i]->name);
        free(du.rows[i]);
    }
    free(du.rows);
    pst_result_free(du.reported);
    hashmap_free(du.index);
    cli_end(&du.cli);
    return code;
}
