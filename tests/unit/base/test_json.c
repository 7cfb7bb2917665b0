/* The JSON writer's spellings, and the reader's rules. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/err.h"
#include "base/json/json.h"
#include "base/json/value.h"

static void expect_quoted(const char *text, enum json_escapes escapes, const char *wanted) {
    struct strbuf b;
    strbuf_init(&b, 100);
    json_quote(&b, text, strlen(text), escapes);
    assert_string_equal(strbuf_str(&b), wanted);
    strbuf_free(&b);
}

static void each_style_has_its_spelling(void **state) {
    const char *text = "a\"\n\t\x1f\x7fé😀\xff";
    expect_quoted(text, ESCAPES_DEFAULT, "\"a\\\"\\n\\u0009\\u001f\\u007fé😀\\u00ff\"");
    expect_quoted(text, ESCAPES_JACKSON, "\"a\\\"\\n\\t\\u001F\x7fé😀\\u00FF\"");
    expect_quoted(text, ESCAPES_JACKSON_BYTES, "\"a\\\"\\n\\t\\u001F\x7fé\\uD83D\\uDE00\\u00FF\"");
    expect_quoted("\t\x7f\x9f\xe9", ESCAPES_LATIN1, "\"\\t\x7f\\u009Fé\"");
    expect_quoted("\xed\xa0\x80", ESCAPES_JACKSON, "\"\\uD800\"");
    expect_quoted("\xed\xa0\x80", ESCAPES_DEFAULT, "\"\\u00ed\\u00a0\\u0080\"");
}

/* The text is longer than a step of the fast path, and all its other bytes take twice the room. */
static void any_byte_is_quoted_at_any_place(void **state) {
    enum { LEN = 1040 };
    char text[LEN], wanted[8];
    struct strbuf b;
    strbuf_init(&b, 4 * LEN);
    for (size_t at = 0; at < LEN; at = at == 17 ? LEN - 26 : at + 1) {
        for (int c = 0; c < 256; c++) {
            if (c == '"' || c == '\\' || c == '\n')
                snprintf(wanted, sizeof wanted, "\\%c", c == '\n' ? 'n' : c);
            else
                snprintf(wanted, sizeof wanted, c >= ' ' && c <= '~' ? "%c" : "\\u%04x", c);

            memset(text, '"', LEN);
            text[at] = (char)c;
            strbuf_reset(&b);
            json_quote(&b, text, LEN, ESCAPES_DEFAULT);
            assert_int_equal(b.len, 2 * LEN + strlen(wanted));
            assert_memory_equal(b.s + 1 + 2 * at, wanted, strlen(wanted));
        }
    }
    strbuf_free(&b);
}

static void commas_go_between_values(void **state) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_key_bytes(&j, "a\0b", 3);
    json_open(&j, '[');
    json_raw(&j, NULL, "1.50");
    json_base64(&j, NULL, "hi", 2);
    json_close(&j, ']');
    strbuf_adds(json_begin_value(&j, "c"), "2");
    json_text(&j, "d", NULL);
    json_close(&j, '}');
    assert_string_equal(j.out.s, "{\"a\\u0000b\":[1.50,\"aGk=\"],\"c\":2,\"d\":null}");
    strbuf_free(&j.out);
}

/* The text is good JSON, which only the rules refuse. */
static void expect_refused(const char *text, struct jvalue_rules rules, int error, const char *words) {
    char why[JVALUE_WHY];
    struct arena arena;
    struct jvalue v;
    arena_init(&arena, 1 << 20);
    assert_int_equal(jvalue_parse(text, strlen(text), &arena, &v, why), 0);
    assert_int_equal(jvalue_parse_with(text, strlen(text), rules, &arena, &v, why), error);
    if (!strstr(why, words)) fail_msg("%s: %s", text, why);
    arena_free(&arena);
}

static void each_rule_refuses_what_it_names(void **state) {
    struct jvalue_rules c_types = {.c_types = true};
    expect_refused("[[[]]]", (struct jvalue_rules){.depth_max = 2}, OE_LIMIT, "column 3: it is nested");
    expect_refused("{\"a\":1,\"\\u0061\":2}", (struct jvalue_rules){.unique_names = true}, OE_MALFORMED,
                   "'a' twice");
    expect_refused("[\"\\u0000\"]", (struct jvalue_rules){.no_nul = true}, OE_MALFORMED,
                   "a string has a NUL");
    expect_refused("[\"\\udc00\"]", c_types, OE_MALFORMED, "half a surrogate pair");
    expect_refused("{\"a\\u0000\":1}", c_types, OE_MALFORMED, "a name has a NUL");
    expect_refused("[-1e999]", c_types, OE_MALFORMED, "too large");
    expect_refused("[9223372036854775808]", (struct jvalue_rules){.int64_only = true}, OE_MALFORMED,
                   "too large");
}

static void usual_mistakes_are_named(void **state) {
    static const char *const texts[][2] = {
        {"{\"a\": 1,\n}", "line 1, column 8: nothing follows this comma"},
        {"[[1, ], 2]", "column 4: nothing follows this comma"},
        {"// note\n{}", "line 1, column 1: JSON has no comments"},
        {"{\n# note\n}", "line 2, column 1: JSON has no comments"},
        {"{\"a\": 1 /* note */}", "column 9: JSON has no comments"},
        {"{} // note", "column 4: JSON has no comments"},
        {"{'a': 1}", "column 2: JSON needs double quotes"},
        {"[,]", "column 2: a value is expected"},
        {"[1,", "the text ends too early"},
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        char why[JVALUE_WHY];
        struct arena arena;
        struct jvalue v;
        arena_init(&arena, 1 << 20);
        assert_int_equal(jvalue_parse(texts[i][0], strlen(texts[i][0]), &arena, &v, why), OE_MALFORMED);
        if (!strstr(why, texts[i][1])) fail_msg("%s: %s", texts[i][0], why);
        arena_free(&arena);
    }
}

static void c_types_outlive_the_text(void **state) {
    char text[] = "[\"a\",\"\\ud83d\\ude00\",\"a\\u0000b\",12345678901234567890.10]";
    struct arena arena;
    struct jvalue v;
    arena_init(&arena, 1 << 20);
    assert_int_equal(
        jvalue_parse_with(text, strlen(text), (struct jvalue_rules){.c_types = true}, &arena, &v, NULL), 0);
    memset(text, 'x', strlen(text));

    assert_string_equal(jvalue_text(jvalue_item(&v, 0)), "a");
    assert_string_equal(jvalue_text(jvalue_item(&v, 1)), "😀");
    assert_null(jvalue_text(jvalue_item(&v, 2)));
    assert_string_equal(jvalue_item(&v, 3)->text, "12345678901234567890.10");
    assert_null(jvalue_item(&v, 4));
    arena_free(&arena);
}

static void expect_printed(const struct jvalue *v, const char *expected) {
    struct json j;
    json_init(&j);
    json_value(&j, NULL, v);
    assert_string_equal(j.out.s, expected);
    strbuf_free(&j.out);
}

static void members_keep_their_first_place_and_last_value(void **state) {
    struct arena arena;
    arena_init(&arena, 1 << 20);
    const char *few = "{\"z\":1,\"a\":2,\"z\":3,\"m\":4}";
    const char *many =
        "{\"n\":0,\"m\":0,\"l\":0,\"k\":0,\"j\":0,\"i\":0,\"n\":1,\"h\":0,\"g\":0,\"f\":0,\"e\":0,"
        "\"d\":0,\"c\":0,\"a\":0}";
    const struct jvalue *a = jvalue_load(few, strlen(few), (struct jvalue_rules){0}, &arena, NULL);
    const struct jvalue *b = jvalue_load(many, strlen(many), (struct jvalue_rules){0}, &arena, NULL);

    expect_printed(a, "{\"z\":3,\"a\":2,\"m\":4}");
    expect_printed(jvalue_with(a, "a", jvalue_string("x"), &arena), "{\"z\":3,\"a\":\"x\",\"m\":4}");
    expect_printed(jvalue_merge(a, b, &arena),
                   "{\"z\":3,\"a\":0,\"m\":0,\"n\":1,\"l\":0,\"k\":0,\"j\":0,\"i\":0,"
                   "\"h\":0,\"g\":0,\"f\":0,\"e\":0,\"d\":0,\"c\":0}");
    assert_null(jvalue_member_at(a, 3));
    arena_free(&arena);
}

static void integers_are_exact(void **state) {
    const char *text =
        "[-9223372036854775808, 9223372036854775807, 9223372036854775808, 1.0, 1e0, \"1\", -0]";
    struct arena arena;
    arena_init(&arena, 1 << 20);
    const struct jvalue *list = jvalue_load(text, strlen(text), (struct jvalue_rules){0}, &arena, NULL);

    int64_t n;
    assert_true(jvalue_integer(jvalue_item(list, 0), INT64_MIN, 0, &n) && n == INT64_MIN);
    assert_true(jvalue_integer(jvalue_item(list, 1), 0, INT64_MAX, &n) && n == INT64_MAX);
    assert_false(jvalue_integer(jvalue_item(list, 1), 0, INT64_MAX - 1, &n));
    for (size_t i = 2; i < 6; i++)
        assert_false(jvalue_integer(jvalue_item(list, i), INT64_MIN, INT64_MAX, &n));
    assert_true(jvalue_integer(jvalue_item(list, 6), 0, 0, &n) && n == 0);
    arena_free(&arena);
}

static void a_member_is_printed_as_it_was_typed(void **state) {
    struct kstr text =
        KSTR(" {\"a\": 1, \"b\" : 1.50 , \"a\": { \"\\u0078\": [\"\\\" }\", 2], \"x\": null } }\n");
    struct arena arena;
    struct strbuf out;
    arena_init(&arena, 1 << 20);
    strbuf_init(&out, 1 << 20);
    const struct jvalue *v = jvalue_load(text.s, (size_t)text.len, (struct jvalue_rules){0}, &arena, NULL);

    jvalue_print_source(text, jvalue_member_at(v, 0)->offset, &out);
    jvalue_print_source(text, jvalue_member_at(v, 1)->offset, &out);
    assert_string_equal(out.s, "{\"\\u0078\":[\"\\\" }\",2],\"x\":null}1.50");

    strbuf_reset(&out);
    jvalue_print_source(text, 0, &out);
    assert_string_equal(out.s, "{\"a\":1,\"b\":1.50,\"a\":{\"\\u0078\":[\"\\\" }\",2],\"x\":null}}");
    strbuf_free(&out);
    arena_free(&arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_style_has_its_spelling),
        cmocka_unit_test(any_byte_is_quoted_at_any_place),
        cmocka_unit_test(commas_go_between_values),
        cmocka_unit_test(each_rule_refuses_what_it_names),
        cmocka_unit_test(usual_mistakes_are_named),
        cmocka_unit_test(c_types_outlive_the_text),
        cmocka_unit_test(members_keep_their_first_place_and_last_value),
        cmocka_unit_test(integers_are_exact),
        cmocka_unit_test(a_member_is_printed_as_it_was_typed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
