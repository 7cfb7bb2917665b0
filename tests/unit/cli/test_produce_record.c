/* How `ottla produce` parses a line, and the text functions that it shares with consume. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "base/base64.h"
#include "base/charset.h"
#include "base/err.h"
#include "cli/records/produce.h"
#include "cli/text.h"

static void same(const void *got, size_t n, const char *wanted) {
    assert_non_null(got);
    assert_int_equal(n, strlen(wanted));
    assert_memory_equal(got, wanted, n);
}

static void split(void **state) {
    struct produce_record r;
    produce_record_init(&r);
    produce_split(&r, "key::value::more", 16, "::", 2);
    same(r.key, r.key_len, "key");
    same(r.value, r.value_len, "value::more");
    produce_split(&r, "value", 5, "::", 2);
    assert_null(r.key);
    same(r.value, r.value_len, "value");
    produce_split(&r, "a:b", 3, NULL, 0);
    assert_null(r.key);
    produce_split(&r, ":", 1, ":", 1);
    assert_non_null(r.key);
    assert_int_equal(r.key_len, 0);
    assert_int_equal(r.value_len, 0);
    produce_record_free(&r);
}

static int json(struct produce_record *r, const char *line) {
    char why[200];
    produce_record_reset(r);
    return produce_parse_json(r, line, strlen(line), why);
}

static void json_lines(void **state) {
    struct produce_record r;
    produce_record_init(&r);
    assert_int_equal(
        json(&r, "{\"topic\":\"t\",\"offset\":4,\"key\":\"k\",\"value\":{\"a\":[1,null]},\"partition\":3,"
                 "\"timestamp\":17,\"headers\":{\"x\":\"1\",\"y\":null}}"),
        0);
    same(r.key, r.key_len, "k");
    same(r.value, r.value_len, "{\"a\":[1,null]}");
    assert_int_equal(r.partition, 3);
    assert_int_equal(r.timestamp, 17);
    assert_int_equal(r.headers_n, 2);
    same(r.headers[0].value, r.headers[0].value_len, "1");
    assert_null(r.headers[1].value);
    assert_int_equal(json(&r, "{\"key\":5,\"valueBase64\":\"AAH/\"}"), 0);
    same(r.key, r.key_len, "5");
    assert_int_equal(r.value_len, 3);
    assert_memory_equal(r.value, "\0\1\377", 3);
    assert_int_equal(
        json(&r, "{\"headers\":[[\"a\",\"1\"],[\"a\",{\"base64\":\"/w==\"}],[\"b\",null]],\"value\":[0.1]}"),
        0);
    assert_int_equal(r.headers_n, 3);
    same(r.headers[1].name, r.headers[1].name_len, "a");
    same(r.headers[1].value, r.headers[1].value_len, "\377");
    assert_null(r.headers[2].value);
    assert_int_equal(json(&r, "{\"key\":null,\"value\":null}"), 0);
    assert_null(r.key);
    assert_null(r.value);
    assert_int_equal(r.partition, -1);
    produce_record_free(&r);
}

/* Numbers that do not fit into a machine's types, and insignificant white space. */
static void json_as_typed(void **state) {
    static const char *const values[][2] = {
        {"0.1", "0.1"},
        {"1E2", "1E2"},
        {"-0", "-0"},
        {"12345678901234567890", "12345678901234567890"},
        {" [ 1.10 , \"a , \\\" } b\" , { } ] ", "[1.10,\"a , \\\" } b\",{}]"},
        {"{\"n\": 3.14159265358979323846}", "{\"n\":3.14159265358979323846}"},
        {"true", "true"},
    };
    struct produce_record r;
    char line[200];
    produce_record_init(&r);
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        snprintf(line, sizeof line, "{\"x\": [\"}\"], \"key\" :%s, \"partition\":2,\"value\":%s}",
                 values[i][0], values[i][0]);
        assert_int_equal(json(&r, line), 0);
        same(r.key, r.key_len, values[i][1]);
        same(r.value, r.value_len, values[i][1]);
        assert_int_equal(r.partition, 2);
    }
    produce_record_free(&r);
}

static void json_refused(void **state) {
    static const char *const lines[] = {"",
                                        "x",
                                        "[]",
                                        "{}",
                                        "{\"key\":\"k\",\"val\":1}",
                                        "{\"value\":1,\"partition\":-2}",
                                        "{\"value\":1,\"partition\":\"one\"}",
                                        "{\"value\":1,\"partition\":1.5}",
                                        "{\"value\":1,\"headers\":[[\"a\"]]}",
                                        "{\"value\":1,\"headers\":{\"a\":{\"base64\":\"!\"}}}",
                                        "{\"value\":1,\"headers\":{\"a\":1}}",
                                        "{\"valueBase64\":\"A\"}",
                                        "{\"valueBase64\":7}",
                                        "{\"value\":1,\"timestamp\":\"now\"}",
                                        "{\"value\":1,\"key\":1,\"key\":2}",
                                        "{\"value\":1} x"};
    struct produce_record r;
    produce_record_init(&r);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++)
        assert_int_equal(json(&r, lines[i]), OE_MALFORMED);
    produce_record_free(&r);
}

static void utf8(void **state) {
    assert_true(charset_is_utf8("aé€😀", 1 + 2 + 3 + 4));
    assert_true(charset_is_utf8("", 0));
    assert_false(charset_is_utf8("\xc3", 1));     /* cut */
    assert_false(charset_is_utf8("\x80", 1));     /* begins in the middle of a character */
    assert_false(charset_is_utf8("\xc0\x80", 2)); /* an overlong form */
    assert_false(charset_is_utf8("\xe0\x80\x80", 3));
    assert_false(charset_is_utf8("\xed\xa0\x80", 3));     /* a surrogate */
    assert_false(charset_is_utf8("\xf4\x90\x80\x80", 4)); /* beyond U+10FFFF */
}

static void base64(void **state) {
    uint8_t bytes[40];
    for (size_t n = 0; n < sizeof bytes; n++) {
        struct strbuf text, back;
        strbuf_init(&text, 1000);
        strbuf_init(&back, 1000);
        for (size_t i = 0; i < n; i++) bytes[i] = (uint8_t)(i * 77 + n);
        base64_add(&text, bytes, n);
        assert_int_equal(text.len, (n + 2) / 3 * 4);
        assert_int_equal(base64_decode(strbuf_str(&text), text.len, &back), 0);
        assert_int_equal(back.len, n);
        if (n) assert_memory_equal(back.s, bytes, n);
        strbuf_free(&text);
        strbuf_free(&back);
    }
    struct strbuf out;
    strbuf_init(&out, 100);
    assert_int_equal(base64_decode("AA=A", 4, &out), OE_MALFORMED);
    assert_int_equal(base64_decode("=AAA", 4, &out), OE_MALFORMED);
    assert_int_equal(base64_decode("A===", 4, &out), OE_MALFORMED);
    assert_int_equal(base64_decode("AA==AAAA", 8, &out), OE_MALFORMED);
    strbuf_free(&out);
}

static void escapes(void **state) {
    char text[] = "a\\t\\n\\\\\\x41\\0b", wrong[] = "\\q", cut[] = "\\x4", end[] = "\\";
    assert_int_equal(unescape(text), 7);
    assert_memory_equal(text, "a\t\n\\A\0b", 7);
    assert_int_equal(unescape(wrong), -1);
    assert_int_equal(unescape(cut), -1);
    assert_int_equal(unescape(end), -1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(split),         cmocka_unit_test(json_lines), cmocka_unit_test(json_refused),
        cmocka_unit_test(json_as_typed), cmocka_unit_test(utf8),       cmocka_unit_test(base64),
        cmocka_unit_test(escapes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
