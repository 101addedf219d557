/* The bounds of the console's sessions, in number and in time. */
#include "broker/services/http/http_sessions.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define MINUTE_US INT64_C(60000000)
#define SECRET    STR_LITERAL("secret")

typedef char token_text[HTTP_SESSION_TOKEN_LENGTH + 1];

static struct http_sessions sessions;

static int set_up(void **state)
{
    (void)state;
    http_sessions_init(&sessions);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    http_sessions_destroy(&sessions);
    return 0;
}

static bool is_valid(const char *token, int64_t now_us)
{
    struct arena *arena = arena_new(4096);
    uint64_t stamp = 0;
    struct str user;
    bool valid = http_sessions_use(&sessions, str_of(token), SECRET, now_us, arena, &user, &stamp) &&
                 !str_is_null(user);

    arena_free(arena);
    return valid && stamp == 7;
}

static void a_session_ends_when_idle_and_when_old(void **state)
{
    token_text idle, busy;
    int64_t now_us = 0;

    (void)state;
    assert_true(http_sessions_open(&sessions, STR_LITERAL("a"), SECRET, 7, 0, idle));
    assert_true(http_sessions_open(&sessions, STR_LITERAL("a"), SECRET, 7, 0, busy));
    assert_string_not_equal(idle, busy);
    assert_false(is_valid(idle, HTTP_SESSION_IDLE_MINUTES * MINUTE_US));
    for (; now_us < MINUTE_US * 60 * HTTP_SESSION_HOURS; now_us += MINUTE_US)
        assert_true(is_valid(busy, now_us));
    assert_false(is_valid(busy, now_us));
}

static void one_user_cannot_displace_the_others(void **state)
{
    token_text other, first, used, token;

    (void)state;
    assert_true(http_sessions_open(&sessions, STR_LITERAL("other"), SECRET, 7, 0, other));
    assert_true(http_sessions_open(&sessions, STR_LITERAL("a"), SECRET, 7, 0, used));
    assert_true(http_sessions_open(&sessions, STR_LITERAL("a"), SECRET, 7, 0, first));
    for (unsigned i = 0; i < 2 * HTTP_SESSIONS_MAX; i++) {
        assert_true(http_sessions_open(&sessions, STR_LITERAL("a"), SECRET, 7, 0, token));
        assert_true(is_valid(used, 0));
    }
    assert_false(is_valid(first, 0));
    assert_true(is_valid(other, 0) && is_valid(token, 0));
}

static void the_idlest_session_makes_room(void **state)
{
    static token_text tokens[HTTP_SESSIONS_MAX + 1];
    char user[16];

    (void)state;
    for (unsigned i = 0; i <= HTTP_SESSIONS_MAX; i++) {
        snprintf(user, sizeof user, "%u", i);
        assert_true(http_sessions_open(&sessions, str_of(user), SECRET, 7, 0, tokens[i]));
    }
    assert_false(is_valid(tokens[0], 0));
    assert_true(is_valid(tokens[1], 0));
    http_sessions_close(&sessions, str_of(tokens[1]), SECRET);
    assert_false(is_valid(tokens[1], 0) || is_valid("", 0) || is_valid(NULL, 0));
}

static void a_cookie_is_found_by_its_whole_name(void **state)
{
    (void)state;
    assert_true(
        str_equal_text(http_cookie_find(STR_LITERAL("ba=1; ab=2;a;  a=3=4; a=5"), STR_LITERAL("a")), "3=4"));
    assert_true(str_is_null(http_cookie_find(STR_LITERAL("b=a=1; a"), STR_LITERAL("a"))));
    assert_true(str_is_null(http_cookie_find(STR_LITERAL(""), STR_LITERAL("a"))));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_session_ends_when_idle_and_when_old, set_up, tear_down),
        cmocka_unit_test_setup_teardown(one_user_cannot_displace_the_others, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_idlest_session_makes_room, set_up, tear_down),
        cmocka_unit_test(a_cookie_is_found_by_its_whole_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
