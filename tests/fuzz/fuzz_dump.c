/* `penstock dump`, which operators run on suspect files: arbitrary bytes under each file name of a data
 * directory.
 *
 * Input: one byte that selects the name, one that selects the options, then the file. */
#include "client/cli/core/cli.h"
#include "client/cli/core/offline.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/temp_dir.h"

#include <stdlib.h>
#include <sys/stat.h>

static const char *const names[] = {
    "topic-0/00000000000000000000.log",
    "__consumer_offsets-0/00000000000000000000.log",
    "__transaction_state-0/00000000000000000000.log",
    "__cluster_metadata-0/00000000000000000000.log",
    "topic-0/00000000000000000000.index",
    "topic-0/00000000000000000000.timeindex",
    "topic-0/00000000000000000000.txnindex",
    "topic-0/00000000000000000000.snapshot",
    "topic-0/leader-epoch-checkpoint",
    "topic-0/partition.metadata",
    "recovery-point-offset-checkpoint",
    "meta.properties",
};

static const char *const folders[] = {"topic-0", "__consumer_offsets-0", "__transaction_state-0",
                                      "__cluster_metadata-0"};

static char *prepare(void)
{
    char *root = fuzz_temp_dir();

    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
        BUG_ON(mkdir(path_in(root, folders[i]), 0755) != 0);
    return root;
}

/* Runs the command and discards its output, but not the fuzzer's. Only glibc lets a program replace the
 * streams. */
static int dump(char **argv)
{
#ifdef __GLIBC__
    static FILE *nowhere;
    FILE *out = stdout;
    FILE *error = stderr;
    int code;

    if (nowhere == NULL)
        nowhere = fopen("/dev/null", "w");
    BUG_ON(nowhere == NULL);
    stdout = nowhere;
    stderr = nowhere;
    code = cli_dump(4, argv);
    stdout = out;
    stderr = error;
    return code;
#else
    return cli_dump(4, argv);
#endif
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static char *root;
    char *bytes;
    char *path;
    int code;

    if (size < 2)
        return 0;
    if (root == NULL)
        root = prepare();
    path = strdup(path_in(root, names[data[0] % (sizeof names / sizeof names[0])]));
    bytes = malloc(size);
    BUG_ON(path == NULL || bytes == NULL);
    memcpy(bytes, data + 2, size - 2);
    fuzz_seal_batches((uint8_t *)bytes, size - 2);
    file_put(path, bytes, size - 2);
    code = dump((char *[]){"dump", (data[1] & 1) != 0 ? "-rJ" : "-r", (data[1] & 2) != 0 ? "--verify" : "-c9",
                           path, NULL});
    BUG_ON(code != CLI_OK && code != CLI_FAILED);
    code =
        dump((char *[]){"dump", "--export", (data[1] & 1) != 0 ? "--open-transactions" : "-q", path, NULL});
    BUG_ON(code != CLI_OK && code != CLI_FAILED);
    BUG_ON(remove(path) != 0);
    free(bytes);
    free(path);
    return 0;
}
