#include "client/cli/consume/shell_reads.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void expect_reads(bool wanted, const char *const *commands)
{
    for (; *commands != NULL; commands++)
        if (shell_reads_lines(*commands, false) != wanted)
            fail_msg("%s", *commands);
}

static void loops_over_the_input_are_found(void **state)
{
    static const char *const commands[] = {
        "while read x; do mail $x < letter; done 2>&1",
        "cd /; while IFS='|' read -r a b\ndo :\ndone",
        "bash -ec 'until ! read x; do :; done'",
        "cat | tr a b |\n while read x; do :; done",
        "if read x; then :; fi",
        "read -r x && echo $x",
        "ls | wc; while :; do read x || break; done",
        "while read x; do :; done < \"${1:-/dev/stdin}\"",
        "log() { echo \"$1\"; }\nwhile read x; do log $x; done",
        "function log {\n { date; }\n}\nwhile read x; do :; done",
        "a=(); while read x; do :; done",
        "date && \\\n  while read x; do :; done",
        "main() { each; }\nfunction each { while read x; do :; done; }\nmain \"$@\"",
        "{ while read x; do :; done; } > log",
        "ls | while read x; do :; done; while read x; do :; done",
        "cat <<-'END'\n\tdon't\n\tEND\nwhile read x; do :; done",
        NULL};

    (void)state;
    expect_reads(true, commands);
}

static void other_loops_are_told_apart(void **state)
{
    static const char *const commands[] = {"gunzip | while read x; do :; done",
                                           "sha1sum | tr a b | { date; while read x; do :; done; }",
                                           "cat > f; while read x; do for y in a; do :; done; done < list",
                                           "log() { while read x; do :; done; }; convert - a.png | log",
                                           "while read -rd '' x; do :; done",
                                           "load() { while read x; do :; done; }; load < settings; cat",
                                           "ssh host 'while read x; do :; done'",
                                           NULL};

    (void)state;
    expect_reads(false, commands);
}

static void other_commands_read_no_lines(void **state)
{
    static const char *const commands[] = {"",
                                           "cat",
                                           "read header; cat",
                                           "echo while read",
                                           "cat # while read",
                                           "while ./read; do :; done",
                                           "'",
                                           "a\\",
                                           "a |",
                                           NULL};

    (void)state;
    expect_reads(false, commands);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(loops_over_the_input_are_found),
        cmocka_unit_test(other_loops_are_told_apart),
        cmocka_unit_test(other_commands_read_no_lines),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
