/* The input is a file for penstock cluster join.  All files of an accepted one can be read, and have absolute
 * paths. */
#include "broker/tools/cluster/join_file.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

static bool check_packed_file(void *arg, const char *path, const struct buf *content, bool is_required)
{
    (void)arg, (void)is_required;
    BUG_ON(path[0] != '/' || strlen(path) >= PATH_MAX || content->status != PST_OK);
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str text = str_of_bytes(data, size);
    char path[PATH_MAX];
    struct buf settings;

    buf_init(&settings, JOIN_FILE_BYTES_MAX);
    if (join_file_parse(text, path, &settings))
        BUG_ON(path[0] != '/' || !join_file_each(text, check_packed_file, NULL));
    buf_free(&settings);
    return 0;
}
