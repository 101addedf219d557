/* The overview's listeners on the nodes of a cluster. A real node needs a controller, so the test includes
 * the module's source. test_open_listeners.py covers single nodes. */
#include "broker/services/admin/access/api_listeners.c"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define APPS "{\"name\":\"APPS\",\"needs_login\":true,\"loopback\":false,\"own\":true}"

static void assert_listeners(const char *roles, const char *listeners, const char *protocols,
                             const char *expected)
{
    const char *const settings[][2] = {{"process.roles", roles},
                                       {"listeners", listeners},
                                       {"listener.security.protocol.map", protocols},
                                       {"inter.broker.listener.name", "APPS"},
                                       {"controller.listener.names", "CONTROLLER"},
                                       {"controller.quorum.voters", "1@one:9093,2@two:9093"}};
    struct broker_options options;
    struct buf messages, json;

    buf_init(&messages, 4096);
    buf_init(&json, 4096);
    assert_int_equal(options_init(&options), PST_OK);
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
        assert_int_equal(options_set(&options, settings[i][0], settings[i][1], "test", &messages), PST_OK);
    json_open(&json, NULL, '{');
    put_listeners(&options, find_anonymous_listeners(&options), &json);
    buf_put_u8(&json, 0);
    assert_string_equal(strchr((const char *)json.at, '['), expected);
    options_free(&options);
    buf_free(&json);
    buf_free(&messages);
}

static void a_node_lists_the_listener_of_its_own_controller_once(void **state)
{
    (void)state;
    assert_listeners(
        "broker,controller", "APPS://:9092,CONTROLLER://127.0.0.1:9093", "APPS:SASL_SSL,CONTROLLER:PLAINTEXT",
        "[" APPS ",{\"name\":\"CONTROLLER\",\"needs_login\":false,\"loopback\":true,\"own\":true}]");
}

static void a_broker_lists_separate_controllers_that_use_plaintext(void **state)
{
    (void)state;
    assert_listeners("broker", "APPS://:9092", "APPS:SASL_SSL,CONTROLLER:PLAINTEXT",
                     "[" APPS
                     ",{\"name\":\"CONTROLLER\",\"needs_login\":false,\"loopback\":false,\"own\":false}]");
    assert_listeners("broker", "APPS://:9092", "APPS:SASL_SSL,CONTROLLER:SSL", "[" APPS "]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_lists_the_listener_of_its_own_controller_once),
        cmocka_unit_test(a_broker_lists_separate_controllers_that_use_plaintext),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
