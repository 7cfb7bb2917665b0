/* The language of rules: what a condition says of a message, by CEL's language definition. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/err.h"
#include "data/cel/cel.h"
#include "data/contracts/conditions.h"
#include "base/json/value.h"

static const char message[] =
    "{\"n\":7,\"big\":9007199254740993,\"x\":2.5,\"s\":\"gr\\u00fc\\u00dfe\",\"no\":null,"
    "\"yes\":true,\"l\":[1,2,3],\"m\":{\"a\":1,\"b c\":[{\"d\":\"\"}]},"
    "\"same\":{\"b c\":[{\"d\":\"\"}],\"a\":1.0}}";

/* "true", "false", or the problem. */
static const char *outcome_of(const char *text) {
    static struct schema_problem why;
    int patterns = 2;
    int64_t steps = CEL_STEPS;
    struct cel *c = cel_compile(text, strlen(text), &patterns, &why);
    if (!c) return why.text;
    struct arena arena;
    struct jvalue j;
    arena_init(&arena, SIZE_MAX);
    assert_int_equal(jvalue_parse(message, strlen(message), &arena, &j, NULL), 0);
    enum cel_outcome outcome = cel_evaluate(c, &j, &steps, &why);
    arena_free(&arena);
    cel_free(c);
    return outcome == CEL_HOLDS ? "true" : outcome == CEL_FAILS ? "false" : why.text;
}

static void expect(const char *text, const char *wanted) {
    const char *got = outcome_of(text);
    if (strncmp(got, wanted, strlen(wanted)) != 0) fail_msg("%.80s: %s, not %s", text, got, wanted);
}

static void conditions_hold_and_their_negations_fail(void **state) {
    static const char *const truths[] = {
        "message.n == 7 && message.n != 8 && message.n == 7.0 && message.n == 0x7u",
        "message.n < 8 && message.n <= 7 && message.n > 6.5 && message.n >= 7 && message.x > .5e0",
        "message.big > 9007199254740992.0 && -9223372036854775808 < 0",
        "'a' < 'b' && 'a' < 'ab' && false < true && message.n != '7' && message.no == null",
        "1 + 2 * 3 == 7 && (1 + 2) * 3 == 9 && 7 / 2 == 3 && -7 % 2 == -1 && 8 - 2 - 1 == 5 && 3 -1 == 2",
        "message.x * 2 == 5 && -message.n == -7 && --1 == 1 && !!message.yes",
        "true || false && false",
        "message.n > 9 ? false : message.n > 8 ? false : true",
        "size(message.s) == 5 && message.l.size() == 3 && size(message.m) == 2 && size([]) == 0",
        "has(message.n) && has(message.m.a) && !has(message.no) && !has(message.other)",
        "2 in message.l && !(4 in message.l) && 'a' in message.m && message.n in [1, 3 + 4,]",
        "message.l[2] == 3 && message.m['b c'][0].d == '' && message.l == [1, 2, 3] && message.l != [1, 2, "
        "4]",
        "message.m == message.same && message.m != message",
        "message.s.startsWith('gr') && message.s.endsWith('\\u00dfe') && message.s.contains('\\374')",
        "!'a'.startsWith('ab') && !'ab'.endsWith('a') && ''.contains('') && 'a' + \"b\" == '''ab'''",
        "message.s.matches('r.') && !matches(message.s, r'^\\d+$') // a comment",
        "message.l.all(i, i > 0) && message.l.exists(i, i == 2) && !message.l.exists_one(i, i > 1)",
        "message.m.all(k, k in message.same) && [].all(i, false) && [[1]].all(i, i.all(i, i == 1))",
        "int('12') == 12 && int(-2.9) == -2 && double('1.5') == 1.5 && double(1) / 2 == 0.5",
        "message.other > 0 || true",
        "!(message.other > 0 && false) && [0, 1].exists(i, 1 / i == 1)",
    };
    for (size_t i = 0; i < sizeof truths / sizeof *truths; i++) {
        char negation[200];
        snprintf(negation, sizeof negation, "!(%s\n)", truths[i]);
        expect(truths[i], "true");
        expect(negation, "false");
    }
}

static void a_guard_says_where_a_condition_applies(void **state) {
    expect("message.n > 0 ; false", "false");
    expect("message.n < 0 ; false", "true");
    expect("; false", "false");
    expect("';' == ';'", "true");
    expect("message.n ; true", "its result is not true or false");
}

static void errors_do_not_pass(void **state) {
    expect("message.other > 0", "there is no field other");
    expect("message.other > 0 || false", "there is no field other");
    expect("true && message.other > 0", "there is no field other");
    expect("message.no > 0", "an operation does not apply to null");
    expect("message.s > 0", "an operation does not apply to a string");
    expect("message.l[3] == 0", "an index is out of range");
    expect("1 / 0 == 0", "it divides by zero");
    expect("9223372036854775807 + 1 < 0", "an integer overflows");
    expect("-9223372036854775808 / -1 < 0", "an integer overflows");
    expect("int('1x') == 1", "a string is not a number");
    expect("[1, 0].all(i, 1 / i == 1)", "it divides by zero");
    expect("message.n", "its result is not true or false");
}

static void what_is_not_understood_does_not_compile(void **state) {
    expect("", "expected a name or a value at position 1");
    expect("true || value > 0", "the unknown name value at position 9");
    expect("message.s.isEmail()", "the unknown function isEmail at position 11");
    expect("message.n = 7", "expected an operator at position 11");
    expect("{'a': 1} == message", "expected a name or a value");
    expect("(true", "expected )");
    expect("'a", "a string that does not end");
    expect("message.s.matches('\\d')", "an unknown escape");
    expect("message.s.matches('(')", "a pattern with missing closing )");
    expect("message.s.matches(message.s)", "the pattern of matches() must be a string in quotes");
    expect("''.matches('') && ''.matches('') && ''.matches('')", "too many patterns");
    expect("has(message)", "has() needs a field");
    expect("9223372036854775808 > 0", "a number out of range");
    expect("[1].all(i, true) && i == 1", "the unknown name i");
}

static void expect_repeated(const char *before, int times, const char *middle, const char *after,
                            const char *wanted) {
    struct strbuf text;
    strbuf_init(&text, SIZE_MAX / 2);
    for (int i = 0; i < times; i++) strbuf_adds(&text, before);
    strbuf_adds(&text, middle);
    for (int i = 0; i < times; i++) strbuf_adds(&text, after);
    expect(strbuf_str(&text), wanted);
    strbuf_free(&text);
}

static void size_and_work_are_bounded(void **state) {
    expect_repeated("(", 5000, "true", ")", "too deep a nesting");
    expect_repeated("!", 5000, "true", "", "too deep a nesting");
    expect_repeated("1+", 5000, "1", "", "too many operators in a row");
    expect_repeated(" ", CEL_TEXT_MAX, "true", "", "it is longer than");
    expect_repeated("[1].all(i, ", 8, "true", ")", "too many macros");
    expect_repeated("[1,2,3,4,5,6,7,8,9].all(i, ", 7, "true", ") || true", "it takes too many steps");
}

/* As the broker checks a record. */
static int check_record(const struct conditions *r, enum schema_type type, const char *schema,
                        const char *bytes, size_t len, struct schema_problem *why) {
    struct schema *s;
    assert_int_equal(schema_parse(&(struct schema_source){type, schema, strlen(schema)}, &s, why), 0);

    struct schema_data data = {NULL, (const uint8_t *)bytes, len};
    struct arena arena;
    struct jvalue fields;
    arena_init(&arena, CONDITIONS_MEMORY_MAX);
    int err = schema_read_fields(s, &data, conditions_fields(r), &arena, &fields, why);
    if (!err) err = conditions_check(r, &fields, false, why);
    arena_free(&arena);
    schema_release(s);
    return err;
}

static int check_json(const struct conditions *r, const char *json, struct schema_problem *why) {
    return check_record(r, SCHEMA_JSON, "{}", json, strlen(json), why);
}

static void a_rule_is_left_out_only_if_it_says_so(void **state) {
    struct schema_problem why;
    struct conditions *r;
    assert_int_equal(
        conditions_compile("{\"domainRules\":[{\"type\":\"X\",\"onFailure\":\"NONE,ERROR\"}]}", &r, &why), 0);
    assert_null(r);
    assert_int_equal(conditions_compile("{\"domainRules\":[{\"type\":\"CEL_FIELD\"}]}", &r, &why),
                     OE_MALFORMED);
    assert_int_equal(conditions_compile("{\"domainRules\":{}}", &r, &why), OE_MALFORMED);
    const char *set =
        "{\"domainRules\":[{\"name\":\"a\",\"type\":\"CEL\",\"expr\":\"message.a > 0\",\"doc\":\"why\"}]}";
    assert_int_equal(conditions_compile(set, &r, &why), 0);
    assert_int_equal(check_json(r, "{\"a\":18446744073709551615}", &why), 0);
    assert_int_equal(check_json(r, "{\"a\":1,\"a\":0}", &why), OE_MALFORMED);
    assert_int_equal(check_json(r, "{\"a\":0}", &why), OE_MALFORMED);

    /* Avro allows a key twice, and the last value counts. */
    const char *map = "{\"type\":\"map\",\"values\":\"int\"}";
    assert_int_equal(check_record(r, SCHEMA_AVRO, map, "\4\2a\0\2a\2\0", 8, &why), 0);
    assert_int_equal(check_record(r, SCHEMA_AVRO, map, "\4\2a\2\2a\0\0", 8, &why), OE_MALFORMED);
    assert_string_equal(why.text, "rule a does not hold: why");
    conditions_free(r);
}

/* A double reaches the rule without having been text. A float counts as its shortest digits. */
static void avro_numbers_are_as_consumers_show_them(void **state) {
    const char *set = "{\"domainRules\":[{\"type\":\"CEL\",\"expr\":\"message in [0.1, 'NaN', -7]\"}]}";
    struct schema_problem why;
    struct conditions *r;
    assert_int_equal(conditions_compile(set, &r, &why), 0);

    const double doubles[] = {0.1, NAN, -7, 0.10000000000000002};
    for (int i = 0; i < 4; i++)
        assert_int_equal(check_record(r, SCHEMA_AVRO, "\"double\"", (const void *)&doubles[i], 8, &why),
                         i < 3 ? 0 : OE_MALFORMED);
    assert_int_equal(check_record(r, SCHEMA_AVRO, "\"float\"", (const void *)&(float){0.1f}, 4, &why), 0);
    assert_int_equal(check_record(r, SCHEMA_AVRO, "\"long\"", "\15", 1, &why), 0);
    assert_int_equal(check_record(r, SCHEMA_AVRO, "\"long\"", "\16", 1, &why), OE_MALFORMED);
    conditions_free(r);
}

/* The problem, or "". */
static const char *verdict_on(const char *expression, const char *json) {
    static struct schema_problem why;
    struct conditions *r;
    char set[400];
    snprintf(set, sizeof set, "{\"domainRules\":[{\"type\":\"CEL\",\"expr\":\"%s\"}]}", expression);
    assert_int_equal(conditions_compile(set, &r, &why), 0);
    int err = check_json(r, json, &why);
    conditions_free(r);
    return err ? why.text : "";
}

static void a_huge_number_leaves_the_others_exact(void **state) {
    const char *json = "[18446744073709551615,9223372036854775807,-9223372036854775808,-12,1e999,25e-1]";
    assert_string_equal(verdict_on("message[0] > message[1] && message[1] % 10 == 7", json), "");
    assert_string_equal(verdict_on("message[2] % 10 == -8 && message[3] % 10 == -2", json), "");
    assert_string_equal(verdict_on("message[4] > 1e308 && message[5] == 2.5", json), "");
}

static void the_memory_for_a_message_is_bounded(void **state) {
    struct strbuf json;
    strbuf_init(&json, FIELDS_TEXT_MAX);
    strbuf_adds(&json, "[");
    while (json.len < FIELDS_TEXT_MAX - 6) strbuf_adds(&json, "{},");
    strbuf_adds(&json, "{}]");
    assert_non_null(strstr(verdict_on("true", strbuf_str(&json)), "it takes too much memory"));
    strbuf_free(&json);
}

static void expect_fields(const char *text, const char *wanted) {
    struct schema_problem why;
    struct field_set fields = {0};
    struct strbuf names;
    int patterns = 2;
    struct cel *c = cel_compile(text, strlen(text), &patterns, &why);
    assert_non_null(c);
    cel_add_fields(c, &fields);

    strbuf_init(&names, 100);
    vec_each (name, &fields) strbuf_add(&names, name->text, name->len);
    assert_string_equal(fields.all ? "all" : strbuf_str(&names), wanted);
    strbuf_free(&names);
    vec_free(&fields);
    cel_free(c);
}

static void a_condition_knows_the_fields_that_it_reads(void **state) {
    expect_fields("true", "");
    expect_fields("has(message.c) ; message.b.x > message.a && message.b.y", "abc");
    expect_fields("message.a ? message.b.matches('x') : 1 in [1, message.c, message.d[message.e]]", "abcde");
    expect_fields("message.a.all(message, message.x == 1) && message.b.exists(i, i.y == message.c)", "abc");
    expect_fields("message.a == 1 && size(message) == 2", "all");
    expect_fields("message['a'] == 1", "all");
    expect_fields("[1, message][1].a == 1", "all");
    expect_fields("message.all(key, key != '')", "all");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(conditions_hold_and_their_negations_fail),
        cmocka_unit_test(a_guard_says_where_a_condition_applies),
        cmocka_unit_test(errors_do_not_pass),
        cmocka_unit_test(what_is_not_understood_does_not_compile),
        cmocka_unit_test(size_and_work_are_bounded),
        cmocka_unit_test(a_rule_is_left_out_only_if_it_says_so),
        cmocka_unit_test(avro_numbers_are_as_consumers_show_them),
        cmocka_unit_test(a_huge_number_leaves_the_others_exact),
        cmocka_unit_test(the_memory_for_a_message_is_bounded),
        cmocka_unit_test(a_condition_knows_the_fields_that_it_reads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
