/* One copy of a log directory's list of losses, without its last line, whose CRC the fuzzer would not find. A
 * list that parses must keep its losses when it is loaded, written and loaded again. */
#include "broker/core/log/files/loss_list.h"
#include "common/buf.h"
#include "common/bug.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/temp_dir.h"

static void check_round_trip(struct str text, const struct loss *losses, unsigned count)
{
    static struct loss again[LOSSES_MAX];
    static const char *dir;
    struct loss_list *list;

    if (dir == NULL)
        dir = fuzz_temp_dir();
    file_put(path_in(dir, LOSS_LIST_FILE), text.at, text.length);
    list = loss_list_load(&posix_files, dir, 0);
    BUG_ON(list == NULL || loss_list_save(list) != PST_OK);
    loss_list_free(list);
    list = loss_list_load(&posix_files, dir, 0);
    BUG_ON(list == NULL || loss_list_copy(list, again, LOSSES_MAX) != count);
    for (unsigned i = 0; i < count; i++)
        BUG_ON(again[i].id != losses[i].id || again[i].end_offset != losses[i].end_offset);
    loss_list_free(list);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct loss losses[LOSSES_MAX];
    struct buf sealed;
    unsigned count;

    buf_init(&sealed, 40 << 10);
    buf_append(&sealed, data, size);
    buf_printf(&sealed, "end %u\n", (unsigned)crc32c(0, data, size));
    if (loss_list_parse(buf_view(&sealed), losses, &count))
        check_round_trip(buf_view(&sealed), losses, count);
    buf_free(&sealed);
    return 0;
}
