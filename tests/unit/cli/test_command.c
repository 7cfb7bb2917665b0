/* Command lines: which are accepted, and with which status the others are refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/err.h"
#include "cli/command.h"
#include "client/text/suggest.h"

static int ran; /* the status that run() was told to return last */

static int run(struct cli *c) {
    ran++;
    return c->args_n;
}

static const struct cli_option options[] = {
    {'p', "partitions", "N", "how many"},
    {'c', "config", "K=V", "a config"},
    {0, "dry", NULL, "do nothing"},
    {'z', "codec", "CODEC", "which", "none gzip"},
    {0},
};
static const struct cli_command commands[] = {
    {"create", "TOPIC...", "make", run, NULL, options, NULL, NULL, CLI_CLIENT | CLI_JSON, HINT_TOPIC, 1, 2},
    {0},
};
static const struct cli_command verb = {"topic", .summary = "topics", .commands = commands};

#define PARSE(c, ...) parse(c, (char *[]){"topic", __VA_ARGS__, NULL})

static int parse(struct cli *c, char **argv) {
    int argc = 0;
    while (argv[argc]) argc++;
    return cli_parse(&verb, argc, argv, c);
}

static void accepts(void **state) {
    struct cli c;
    assert_int_equal(
        PARSE(&c, "create", "a", "-p3", "--config=x=1", "-c", "y=2", "--dry", "--json", "--", "-b"), 0);
    assert_string_equal(c.path, "topic create");
    assert_int_equal(c.args_n, 2);
    assert_string_equal(c.args[1], "-b"); /* after -- there are no options */
    assert_true(c.json);
    assert_true(cli_has(&c, "dry"));
    assert_false(cli_has(&c, "codec"));
    assert_int_equal(cli_number(&c, "partitions", 1, 10, 7), 3);
    int at = 0;
    assert_string_equal(cli_next(&c, "config", &at), "x=1");
    assert_string_equal(cli_next(&c, "config", &at), "y=2");
    assert_null(cli_next(&c, "config", &at));
    assert_string_equal(cli_get(&c, "config"), "y=2"); /* the last one wins */
    assert_int_equal(c.failed, 0);
    cli_free(&c);
}

static void negative_values_are_no_options(void **state) {
    struct cli c;
    assert_int_equal(PARSE(&c, "create", "a", "-p", "-5"), 0);
    assert_int_equal(cli_number(&c, "partitions", -10, 10, 0), -5);
    assert_int_equal(cli_number(&c, "partitions", 0, 10, 1), 1);
    assert_int_equal(c.failed, CLI_USAGE);
    cli_free(&c);
}

static void refuses(void **state) {
    struct cli c;
    assert_int_equal(PARSE(&c, "make"), CLI_USAGE);                  /* no such command */
    assert_int_equal(PARSE(&c, "create"), CLI_USAGE);                /* too few arguments */
    assert_int_equal(PARSE(&c, "create", "a", "b", "c"), CLI_USAGE); /* too many */
    assert_int_equal(PARSE(&c, "create", "a", "--nope"), CLI_USAGE); /* no such option */
    assert_int_equal(PARSE(&c, "create", "a", "-x"), CLI_USAGE);
    assert_int_equal(PARSE(&c, "create", "a", "-p"), CLI_USAGE);         /* its value is missing */
    assert_int_equal(PARSE(&c, "create", "a", "--dry=1"), CLI_USAGE);    /* this option takes no value */
    assert_int_equal(PARSE(&c, "create", "a", "-z", "lzma"), CLI_USAGE); /* not one of the choices */
    assert_int_equal(PARSE(&c, "create", "a", "-z", "gzi"), CLI_USAGE);
    assert_int_equal(PARSE(&c, "create", "a", "-z", "gzip"), 0);
    cli_free(&c);
}

static void runs(void **state) {
    char *argv[] = {"topic", "create", "a", "b", NULL}, *help[] = {"topic", "create", "--help", NULL};
    ran = 0;
    assert_int_equal(cli_run(&verb, 4, argv), 2);
    assert_int_equal(ran, 1);
    assert_int_equal(cli_run(&verb, 3, help), CLI_DONE);
    assert_int_equal(ran, 1);
}

static void sizes(void **state) {
    static const struct {
        char *text;
        int64_t v; /* -1: refused */
    } rows[] = {{"0", 0},    {"17", 17}, {"4k", 4096},         {"2M", 2 << 20}, {"1g", 1 << 30}, {"k", -1},
                {"4kk", -1}, {"-1", -1}, {"99999999999g", -1}, {"", -1},        {"8x", -1}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct cli c;
        assert_int_equal(PARSE(&c, "create", "a", "-p", rows[i].text), 0);
        assert_int_equal(cli_size(&c, "partitions", 0, INT64_MAX, -1), rows[i].v);
        assert_int_equal(c.failed, rows[i].v < 0 ? CLI_USAGE : 0);
        cli_free(&c);
    }
}

static void places(void **state) {
    static const struct {
        const char *text;
        int place; /* -1: refused */
        int64_t offset;
    } rows[] = {{"start", PLACE_START, 0},
                {"earliest", PLACE_START, 0},
                {"Beginning", PLACE_START, 0},
                {"latest", PLACE_END, 0},
                {"end", PLACE_END, 0},
                {"17", PLACE_OFFSET, 17},
                {"-3", PLACE_OFFSET, -3},
                {"-11", -1, 0},
                {"soon", -1, 0}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        enum cli_place place;
        int64_t offset = 0;
        int err = cli_parse_place(rows[i].text, -10, &place, &offset);
        assert_int_equal(err != 0, rows[i].place < 0);
        if (err) continue;
        assert_int_equal(place, rows[i].place);
        assert_int_equal(offset, rows[i].offset);
    }
}

static void suggestions(void **state) {
    static const char *const known[] = {"topic",    "group",  "consume",    "create",           "list",
                                        "describe", "delete", "partitions", "bootstrap-server", "from",
                                        "json"};
    static const char *const rows[][2] = {{"topics", "topic"},
                                          {"tpoic", "topic"},
                                          {"consumer-groups", "group"},
                                          {"ls", "list"},
                                          {"show", "describe"},
                                          {"descibe", "describe"},
                                          {"--partition", "partitions"},
                                          {"--bootstrap", "bootstrap-server"},
                                          {"--from-beginning", "from"},
                                          {"jsno", "json"},
                                          {"x", NULL},
                                          {"planet", NULL},
                                          {"", NULL}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct suggestion s = suggest_for(rows[i][0]);
        for (size_t k = 0; k < sizeof known / sizeof *known; k++) suggest_try(&s, known[k]);
        if (rows[i][1])
            assert_string_equal(s.best, rows[i][1]);
        else
            assert_null(s.best);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(accepts),     cmocka_unit_test(negative_values_are_no_options),
        cmocka_unit_test(refuses),     cmocka_unit_test(runs),
        cmocka_unit_test(sizes),       cmocka_unit_test(places),
        cmocka_unit_test(suggestions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
