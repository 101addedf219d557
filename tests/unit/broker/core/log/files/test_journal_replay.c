/* The replay of journals that the tests write by hand. Each range is one letter at its place in the alphabet,
 * so the segment shows which rounds were applied. */
#include "broker/core/log/files/journal_file.h"
#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/files/journal_replay.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/ticket_file.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define BLOCKS  8
#define SEGMENT "00000000000000000007.log"
#define RUN     42

static const struct ticket_name ticket = {{{1, 2, 3}}, 7};
static uint8_t blocks[JOURNAL_FILE_COUNT][BLOCKS][JOURNAL_BLOCK_BYTES];
static struct journal_findings found;
static struct file_ops files;
static struct log_dir *dir;
static char *root, *text;

static void make_partition(const char *folder, const struct ticket_name *name)
{
    char path[PATH_BYTES];

    assert_int_equal(mkdir(path_in(root, folder), 0755), 0);
    file_put(path_in(path_in(root, folder), SEGMENT), "......", 6);
    file_put(ticket_path_to(path, path_in(root, folder), name), "", 0);
}

static int set_up(void **state)
{
    (void)state;
    root = temp_dir_make();
    files = posix_files;
    memset(blocks, 0, sizeof blocks);
    assert_int_equal(log_dir_open(&files, root, &dir, &text), PST_OK);
    make_partition("t-0", &ticket);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    free(text);
    log_dir_close(dir);
    temp_dir_remove(root);
    return 0;
}

static void put_round_of_run(uint8_t *block, uint64_t run, uint64_t number, uint64_t oldest, char letter)
{
    uint8_t *range = block + JOURNAL_HEADER_BYTES;
    struct journal_round round = {.run = run,
                                  .number = number,
                                  .oldest = oldest,
                                  .ranges = str_of_bytes(range, JOURNAL_RANGE_BYTES + 1)};

    journal_range_put(range, run == RUN ? &ticket.id : &(struct uuid){{9}}, letter - 'a', 1);
    range[JOURNAL_RANGE_BYTES] = (uint8_t)letter;
    journal_round_put(block, &round);
}

/* Round 1 has "a", and so on. */
static void put_round(unsigned file, unsigned block, uint64_t number, uint64_t oldest)
{
    put_round_of_run(blocks[file][block], RUN, number, oldest, (char)('a' + number - 1));
}

static void write_journal(void)
{
    char path[PATH_BYTES];

    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        file_put(journal_path_to(path, root, i), blocks[i], sizeof blocks[i]);
}

static enum pst_status replay(void)
{
    free(text);
    return journal_replay(dir, NULL, 1, &found, &text);
}

static unsigned journal_file_count(void)
{
    return (unsigned)(path_exists(path_in(root, ".journal.0")) + path_exists(path_in(root, ".journal.1")));
}

static void expect_segment(const char *folder, const char *expected)
{
    size_t length;
    char *bytes = file_get(path_in(path_in(root, folder), SEGMENT), &length);

    assert_string_equal(bytes, expected);
    free(bytes);
}

static void expect_replay(const char *expected, bool is_damaged)
{
    write_journal();
    assert_int_equal(replay(), PST_OK);
    expect_segment("t-0", expected);
    assert_int_equal(found.is_damaged, is_damaged);
    assert_int_equal(log_dir_loss_count(dir), is_damaged);
    assert_int_equal(journal_file_count(), 0);
}

static void rounds_of_both_files_and_all_turns_count(void **state)
{
    (void)state;
    put_round(0, 0, 7, 5);
    put_round(0, 2, 3, 1);
    put_round(1, 0, 5, 1);
    put_round(1, 1, 6, 5);
    expect_replay("..c.efg", false);
}

static void a_torn_last_round_is_no_damage(void **state)
{
    (void)state;
    put_round(0, 0, 1, 1);
    put_round(0, 1, 2, 1);
    blocks[0][1][JOURNAL_HEADER_BYTES + JOURNAL_RANGE_BYTES] = 'X';
    expect_replay("a.....", false);
}

static void any_changed_bit_of_a_needed_round_is_damage(void **state)
{
    (void)state;
    for (unsigned bit = 0; bit < 8 * (JOURNAL_HEADER_BYTES + JOURNAL_RANGE_BYTES + 1); bit += 7) {
        for (unsigned i = 0; i < 3; i++)
            put_round(0, i, i + 1, 1);
        blocks[0][1][bit / 8] ^= (uint8_t)(1 << bit % 8);
        expect_replay("a.c...", true);
    }
}

static void a_lost_file_is_damage_while_it_is_needed(void **state)
{
    (void)state;
    put_round(1, 0, 3, 3);
    expect_replay("..c...", false);
    put_round(1, 0, 3, 1);
    expect_replay("..c...", true);
}

static void without_a_ticket_nothing_is_replayed_or_missed(void **state)
{
    char path[PATH_BYTES];

    (void)state;
    assert_int_equal(unlink(ticket_path_to(path, path_in(root, "t-0"), &ticket)), 0);
    put_round(0, 0, 3, 1);
    expect_replay("......", false);
}

static void a_round_inside_a_record_raises_no_alarm(void **state)
{
    (void)state;
    put_round_of_run(blocks[0][1], RUN + 1, 1000, 1, 'f'); /* the round around it is torn */
    put_round(1, 0, 2, 2);
    expect_replay(".b....", false);
}

static void only_segments_with_the_ticket_change(void **state)
{
    (void)state;
    make_partition("t-1", &(struct ticket_name){{{4}}, 7});
    make_partition("t-0.0123-delete", &ticket);
    make_partition("gone-0", &ticket);
    assert_int_equal(unlink(path_in(root, "gone-0/" SEGMENT)), 0);
    put_round(0, 0, 1, 1);
    expect_replay("a.....", false);
    expect_segment("t-1", "......");
    expect_segment("t-0.0123-delete", "a.....");
    assert_false(path_exists(path_in(root, "gone-0/" SEGMENT)));
}

static int failing_sync(int fd)
{
    (void)fd;
    errno = EIO;
    return -1;
}

static void the_journal_stays_after_a_failure(void **state)
{
    (void)state;
    put_round(0, 0, 1, 1);
    write_journal();
    files.fdatasync = failing_sync;
    assert_int_equal(replay(), PST_IO);
    assert_non_null(strstr(text, "t-0/" SEGMENT));
    assert_int_equal(journal_file_count(), 2);
}

static int unlink_only_one(const char *path)
{
    if (journal_file_count() == 2)
        return unlink(path);
    errno = EIO;
    return -1;
}

static void expect_no_damage_after_half_a_removal(void)
{
    write_journal();
    files.unlink = unlink_only_one;
    assert_int_equal(replay(), PST_IO);
    files.unlink = posix_files.unlink;
    assert_int_equal(replay(), PST_OK);
    assert_false(found.is_damaged);
}

static void a_crash_between_the_removals_leaves_no_sign_of_damage(void **state)
{
    (void)state;
    put_round(0, 0, 1, 1);
    put_round(0, 1, 2, 1);
    put_round(1, 0, 3, 1);
    expect_no_damage_after_half_a_removal();
    put_round(1, 1, 4, 3);
    blocks[0][0][0] = 0; /* the first round of the file's next turn is torn */
    expect_no_damage_after_half_a_removal();
}

static void a_later_version_is_refused(void **state)
{
    uint8_t *round = blocks[0][0];

    (void)state;
    put_round(0, 0, 1, 1);
    store_be32(round + 8, JOURNAL_VERSION + 1);
    store_be32(round + 4, crc32c(0, round + 8, load_be32(round + 12) - 8));
    write_journal();
    assert_int_equal(replay(), PST_UNSUPPORTED);
    assert_non_null(strstr(text, "version 2"));
    assert_int_equal(journal_file_count(), 2);
}

static void only_whole_names_are_tickets(void **state)
{
    static const char *const others[] = {".journal.0",
                                         ".journal-",
                                         ".manifest.deleted",
                                         ".journal-00000000000000000007-AQIDAAAAAAAAAAAAAAAAAA",
                                         ".journal-0000000000000000000x-AQIDAAAAAAAAAAAAAAAAAA.deleted",
                                         ".journal-99999999999999999999-AQIDAAAAAAAAAAAAAAAAAA.deleted",
                                         ".journal-00000000000000000007-AQID.AAAAAAAAAAAAAAAAA.deleted"};
    struct ticket_name parsed;

    (void)state;
    assert_true(ticket_name_parse(".journal-00000000000000000007-AQIDAAAAAAAAAAAAAAAAAA.deleted", &parsed));
    assert_memory_equal(&parsed, &ticket, sizeof ticket);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_false(ticket_name_parse(others[i], &parsed));
}

#define REPLAY_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        REPLAY_TEST(rounds_of_both_files_and_all_turns_count),
        REPLAY_TEST(a_torn_last_round_is_no_damage),
        REPLAY_TEST(any_changed_bit_of_a_needed_round_is_damage),
        REPLAY_TEST(a_lost_file_is_damage_while_it_is_needed),
        REPLAY_TEST(without_a_ticket_nothing_is_replayed_or_missed),
        REPLAY_TEST(a_round_inside_a_record_raises_no_alarm),
        REPLAY_TEST(only_segments_with_the_ticket_change),
        REPLAY_TEST(the_journal_stays_after_a_failure),
        REPLAY_TEST(a_crash_between_the_removals_leaves_no_sign_of_damage),
        REPLAY_TEST(a_later_version_is_refused),
        cmocka_unit_test(only_whole_names_are_tickets),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
