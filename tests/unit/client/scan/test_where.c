/* The conditions of `ottla find --where`, against one record. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "client/scan/filter.h"

static const char value[] =
    "{\"total\":0.1,\"id\":9007199254740993,\"name\":\"Zo\xc3\xab O'Neil\",\"paid\":true,\"note\":null,"
    "\"items\":[{\"n\":2}],\"a b\":\"50%\"}";
static const uint8_t headers[] = {2,   'h', 2, '1', 6, 'x', '-',
                                  'y', 1,   2, 'h', 2, '2'}; /* h=1, x-y null, h=2 */
static const struct record record = {.offset = 42,
                                     .timestamp = INT64_C(1700000000000),
                                     .key = (const uint8_t *)"4711",
                                     .key_len = 4,
                                     .value = (const uint8_t *)value,
                                     .value_len = sizeof value - 1,
                                     .headers = headers,
                                     .headers_len = sizeof headers,
                                     .header_count = 3};

static void expect(const char *text, bool holds) {
    char why[WHERE_WHY];
    struct where *w = where_parse(text, record.timestamp + 60000, why);
    if (!w) fail_msg("%s: %s", text, why);
    if (where_holds(w, 3, &record) != holds) fail_msg("%s is %s", text, holds ? "false" : "true");
    where_free(w);
}

static void true_ones(void **state) {
    static const char *const all[] = {"key = '4711'",
                                      "key = 4711",
                                      "key > 999",
                                      "key < '999'",
                                      "partition=3 AND offset<=42 and offset>=42",
                                      "timestamp > '2m'",
                                      "timestamp = '2023-11-14T22:13:20Z'",
                                      "value.total = 0.1",
                                      "value.id = 9007199254740993",
                                      "value.id <> 9007199254740992",
                                      "value.name = 'Zo\xc3\xab O''Neil'",
                                      "value.paid = TRUE",
                                      "value.note is null",
                                      "value.none.deeper IS NULL",
                                      "value.items is not null",
                                      "value.items[0].n = 2",
                                      "value.\"a b\" like '50\\%'",
                                      "value.name like 'Zo_ %l'",
                                      "value like '%\"paid\"%'",
                                      "key not like '47'",
                                      "header.h = 2",
                                      "header.\"x-y\" is null",
                                      "value.none = 1 or key = 4711",
                                      "not (value.none = 1 and key = 1)",
                                      "key = 1 and key = 2 or key = 4711"};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) expect(all[i], true);
}

static void false_or_unknown_ones(void **state) {
    static const char *const all[] = {"key = '471'",
                                      "offset != 42",
                                      "timestamp > '30s'",
                                      "value.total = '0.1'",
                                      "value.total != '0.1'",
                                      "value.none = 1",
                                      "not value.none = 1",
                                      "not (value.none = 1 or key = 1)",
                                      "value.items[1].n = 2",
                                      "value.items = 1",
                                      "value.name like 'Zo__ %'",
                                      "value.total not like 'x'",
                                      "header.h = 1",
                                      "key.id = 1",
                                      "value = 0",
                                      "key = 1 and (key = 2 or key = 4711)"};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) expect(all[i], false);
}

static void mistakes_are_named(void **state) {
    static const char *const all[][2] = {
        {"", "expected key, value, header.NAME, partition, offset or timestamp at the end"},
        {"keys = 1", "expected key, value, header.NAME, partition, offset or timestamp at character 1"},
        {"key = \"a\"", "expected a number, true, false, or a text in single quotes at character 7"},
        {"key = nan", "expected a number, true, false, or a text in single quotes at character 7"},
        {"key = 'a", "expected a closing quote at the end"},
        {"(key = 1", "expected AND, OR or ) at the end"},
        {"key = 1 key", "expected AND or OR at character 9"},
        {"value[-1] = 1", "expected an index at character 7"},
        {"header = 1", "expected .NAME at character 8"},
        {"offset = '1'", "expected a number, not a text at the end"}};
    char why[WHERE_WHY];
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        assert_null(where_parse(all[i][0], 0, why));
        assert_string_equal(why, all[i][1]);
    }
}

/* Sanitizers judge this one. */
static void any_words_in_any_order(void **state) {
    static const char *const words[] = {"key",  "value",  "header", "timestamp", ".",    ".n",
                                        "[",    "0",      "]",      "(",         ")",    "'",
                                        "\"",   "'%_\\'", "=",      "=1",        "<",    " like ",
                                        " is ", " not ",  " null ", " and ",     " or ", "key=1"};
    char why[WHERE_WHY];
    int parsed = 0;
    for (uint64_t i = 0, x = 1; i < 200000; i++) {
        char text[200] = "", *end = text;
        for (uint64_t n = 1 + i % 8; n; n--) {
            x = x * 6364136223846793005u + 1442695040888963407u;
            end = stpcpy(end, words[(x >> 33) % (sizeof words / sizeof *words)]);
        }
        struct where *w = where_parse(text, 0, why);
        if (w) where_holds(w, 0, &record);
        parsed += w != NULL;
        where_free(w);
    }
    assert_true(parsed > 1000);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(true_ones), cmocka_unit_test(false_or_unknown_ones),
                                       cmocka_unit_test(mistakes_are_named),
                                       cmocka_unit_test(any_words_in_any_order)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
