/* Compares the searches among links with the transitive closure, on random links. */
#include "broker/core/metadata/configs/relay_links.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define TOPICS 12

static const char names[TOPICS + 1] = "abcdefghijkl";

struct model {
    int target[TOPICS]; /* TOPICS: none */
    int source[TOPICS];
    bool reaches[TOPICS][TOPICS];
};

static struct str name_of(int topic)
{
    return str_of_bytes(&names[topic], topic == TOPICS ? 0 : 1);
}

static void close_model(struct model *model)
{
    for (int a = 0; a < TOPICS; a++) {
        for (int b = 0; b < TOPICS; b++)
            model->reaches[a][b] = a == b || model->target[a] == b || model->source[b] == a;
    }
    for (int via = 0; via < TOPICS; via++) {
        for (int a = 0; a < TOPICS; a++) {
            for (int b = 0; b < TOPICS; b++)
                model->reaches[a][b] |= model->reaches[a][via] && model->reaches[via][b];
        }
    }
}

/* Returns how many links are in a cycle. */
static unsigned compare_with_model(struct relay_links *links, const struct model *model)
{
    unsigned expected = 0;
    unsigned found = 0;

    for (int a = 0; a < TOPICS; a++) {
        for (int b = 0; b < TOPICS; b++)
            assert_int_equal(relay_links_reach(links, name_of(a), name_of(b)), model->reaches[a][b]);
        expected += model->target[a] != TOPICS && model->reaches[model->target[a]][a];
        expected += model->source[a] != TOPICS && model->reaches[a][model->source[a]];
    }
    relay_links_find_cycles(links);
    for (unsigned i = 0; i < links->count; i++) {
        const struct relay_link *link = &links->at[i];

        assert_true(!link->is_in_cycle || model->reaches[link->to.at[0] - 'a'][link->from.at[0] - 'a']);
        found += link->is_in_cycle;
    }
    assert_int_equal(found, expected);
    return found;
}

static void the_searches_agree_with_the_closure(void **state)
{
    unsigned seed = 1;
    unsigned cyclic = 0;

    (void)state;
    for (int round = 0; round < 100; round++) {
        struct relay_links links = {0};
        struct model model;

        for (int i = 0; i < TOPICS; i++)
            model.target[i] = model.source[i] = TOPICS;
        for (int change = 0; change < 40; change++) {
            bool delivers = rand_r(&seed) % 2 == 0;
            int owner = rand_r(&seed) % TOPICS;
            int other = rand_r(&seed) % 5 == 0 ? TOPICS : rand_r(&seed) % TOPICS;

            (delivers ? model.target : model.source)[owner] = other;
            assert_true(relay_links_set(&links, delivers ? EXTRA_TOPIC_DELIVER_TO : EXTRA_TOPIC_COPY_OF,
                                        name_of(owner), name_of(other)));
            close_model(&model);
            cyclic += compare_with_model(&links, &model) > 0;
        }
        relay_links_free(&links);
    }
    assert_in_range(cyclic, 500, 3500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_searches_agree_with_the_closure)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
