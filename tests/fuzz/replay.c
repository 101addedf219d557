/* Runs a fuzz target on saved inputs, with any compiler: replay FILE|DIRECTORY...
 *
 * It does what libFuzzer's main does with files, for `make check` on machines without clang. */
#include "tests/fuzz/fuzz.h"

#include "common/os/file_ops.h"

#include <dirent.h>
#include <err.h>
#include <limits.h>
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

/* Returns the number of inputs. Some targets keep state between inputs, so every machine must use the same
 * order. */
static unsigned replay_tree(const char *path)
{
    struct dirent **entries;
    int entry_count = scandir(path, &entries, NULL, alphasort);
    unsigned count = 0;

    if (entry_count < 0) {
        replay(path);
        return 1;
    }
    for (int i = 0; i < entry_count; i++) {
        const char *name = entries[i]->d_name;
        char child[PATH_MAX];

        if (snprintf(child, sizeof child, "%s/%s", path, name) >= (int)sizeof child)
            errx(1, "%s: the path is too long", path);
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
            count += replay_tree(child);
        free(entries[i]);
    }
    free(entries);
    return count;
}

int main(int argc, char **argv)
{
    unsigned count = 0;

    if (argc < 2)
        errx(2, "usage: %s FILE|DIRECTORY...", argv[0]);
    for (int i = 1; i < argc; i++)
        count += replay_tree(argv[i]);
    printf("%u inputs\n", count);
    return count == 0;
}
