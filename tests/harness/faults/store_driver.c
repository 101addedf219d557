/* Lets tests/harness/store_driver.py call an object store: store-driver URL TIMEOUT_MS KEY_ID SECRET
 * ASKS_INSTANCE
 *
 * Each line of the input is a call, with tabs between its fields. The program prints the call's results, and
 * then "=" with the outcome. SIGUSR1 cancels the store. */
#include "common/store/store_internal.h"
#include "tests/harness/faults/manifest_edits.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FIELDS_MAX 8

static struct store *store;
static struct store_error error;

static void cancel(int signal_number)
{
    (void)signal_number;
    store_cancel(store);
}

/* KEY FILE POSITION LENGTH TAIL CRC */
static enum pst_status put(char **fields)
{
    struct store_body body = {
        .fd = open(fields[1], O_RDONLY),
        .position = atoll(fields[2]),
        .file_bytes = atoll(fields[3]),
        .tail = str_of(fields[4]),
        .has_crc = fields[5][0] != '\0',
        .crc = (uint32_t)atoll(fields[5]),
    };
    enum pst_status status = store_put(store, fields[0], &body, &error);

    close(body.fd);
    return status;
}

/* KEY FILE POSITION LENGTH */
static enum pst_status get(char **fields)
{
    struct store_download download = {
        .fd = open(fields[1], O_WRONLY | O_CREAT | O_TRUNC, 0600),
        .position = atoll(fields[2]),
        .length = atoll(fields[3]),
    };
    enum pst_status status = store_get(store, fields[0], &download, &error);

    close(download.fd);
    printf("%u\n", download.crc);
    return status;
}

static enum pst_status print_entry(void *context, const struct store_entry *entry)
{
    (void)context;
    printf("%s\t%lld\t%lld\n", entry->key.at, (long long)entry->size_bytes, (long long)entry->modified_ms);
    return PST_OK;
}

static bool print_pause(struct store *paused, int64_t duration_ms)
{
    (void)paused;
    printf("%lld\n", (long long)duration_ms);
    return true;
}

static enum pst_status call(const char *name, char **fields)
{
    if (strcmp(name, "put") == 0)
        return put(fields);
    if (strcmp(name, "get") == 0)
        return get(fields);
    if (strcmp(name, "list") == 0)
        return store_list(store, &(struct store_listing){fields[0], fields[1], atoi(fields[2]), print_entry},
                          &error);
    if (strcmp(name, "delete") == 0)
        return store_delete(store, fields[0], &error);
    if (strcmp(name, "edit") == 0)
        return edit_manifest(store, fields, &error);
    if (strcmp(name, "patience") == 0) { /* the pauses are printed, and take no time */
        store->patience_ms = atoll(fields[0]);
        store->pause = print_pause;
        return PST_OK;
    }
    store_set_rates(store, atoll(fields[0]), atoll(fields[1]));
    return PST_OK;
}

static void print_outcome(enum pst_status status)
{
#define NAME_OF(name, text) #name,
    static const char *const names[] = {PST_STATUS_LIST(NAME_OF)};

    if (status == PST_OK)
        puts("=");
    else
        printf("=%s %s; %s\n", names[status], error.text, error.advice);
    fflush(stdout);
}

int main(int argc, char **argv)
{
    struct store_settings settings;
    char line[4096];

    if (argc != 6)
        return 2;
    settings = (struct store_settings){
        .url = argv[1],
        .timeout_ms = atoll(argv[2]),
        .access_key_id = argv[3],
        .secret_access_key = argv[4],
        .asks_instance_metadata = atoi(argv[5]),
    };
    signal(SIGUSR1, cancel);
    print_outcome(store_open(&settings, &store, &error));
    while (store != NULL && fgets(line, sizeof line, stdin) != NULL) {
        char *fields[FIELDS_MAX];
        char *rest = line;

        for (int i = 0; i < FIELDS_MAX; i++)
            fields[i] = strsep(&rest, "\t\n");
        print_outcome(call(fields[0], fields + 1));
    }
    store_close(store);
    return 0;
}
