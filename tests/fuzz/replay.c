/* Runs a fuzz target on saved inputs, with any compiler: replay FILE|DIRECTORY...
 *
 * It does what libFuzzer's main does with files, for `make check` on machines without clang. */
#include "tests/fuzz/fuzz.h"

#include "common/os/file_ops.h"

#include <err.h>
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INPUT_BYTES_MAX (64u << 20)

static void replay(const char *path)
{
    size_t length;
    char *content;
    uint8_t *exact;

    if (file_read_all(path, INPUT_BYTES_MAX, &content, &length) != PST_OK)
        errx(1, "%s: cannot be read", path);
    exact = malloc(length); /* no terminating NUL, so that a sanitizer sees a read past the end */
    if (exact == NULL && length > 0)
        errx(1, "out of memory");
    if (length > 0)
        memcpy(exact, content, length);
    free(content);
    printf("%s\n", path); /* after a crash, the last line names the input */
    fflush(stdout);
    LLVMFuzzerTestOneInput(exact, length);
    free(exact);
}

/* Some targets keep state between inputs, so every machine must use the same order. */
static int by_name(const FTSENT **a, const FTSENT **b)
{
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

int main(int argc, char **argv)
{
    unsigned count = 0;
    FTS *tree;
    FTSENT *entry;

    if (argc < 2)
        errx(2, "usage: %s FILE|DIRECTORY...", argv[0]);
    tree = fts_open(argv + 1, FTS_PHYSICAL | FTS_NOCHDIR, by_name);
    if (tree == NULL)
        err(1, "fts_open");
    while ((entry = fts_read(tree)) != NULL) {
        if (entry->fts_info == FTS_F) {
            replay(entry->fts_path);
            count++;
        } else if (entry->fts_info == FTS_ERR || entry->fts_info == FTS_NS || entry->fts_info == FTS_DNR) {
            errx(1, "%s: cannot be read", entry->fts_path);
        }
    }
    fts_close(tree);
    printf("%u inputs\n", count);
    return count == 0;
}
