/* The files of a controller's directory, with arbitrary content. Following a log must not get further than
 * reading it, unless the reading finds damage.
 *
 * Input: one byte that selects the file, then its content. */
#include "broker/services/controller/new_quorum.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/temp_dir.h"

#include <sys/stat.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const names[] = {
        "00000000000000000000.log", "00000000000000000005-0000000001.checkpoint", NEW_QUORUM_DIR "/request"};
    static const char *dir;
    char reason[METADATA_REASON_MAX];
    struct raft_log_cursor cursor = {0};
    struct new_quorum_request request;
    struct raft_log_summary summary;
    struct metadata_source source;
    const char *name;

    if (dir == NULL) {
        dir = fuzz_temp_dir();
        BUG_ON(mkdir(path_in(dir, NEW_QUORUM_DIR), 0700) != 0);
    }
    if (size == 0)
        return 0;
    name = names[data[0] % (sizeof names / sizeof names[0])];
    file_put(path_in(dir, name), data + 1, size - 1);
    BUG_ON(raft_log_read(dir, NULL, NULL, &summary) != PST_OK);
    raft_log_follow(&posix_files, dir, &cursor);
    BUG_ON(!summary.is_damaged && cursor.end.offset > 0 && raft_log_is_behind(summary.end, cursor.end));
    if (metadata_source_read(dir, &source, reason) == PST_OK)
        metadata_release(source.image);
    if (new_quorum_find(dir, &request) == PST_OK)
        BUG_ON(request.source.offset < 0 || request.source.epoch < 0);
    BUG_ON(unlink(path_in(dir, name)) != 0);
    return 0;
}
