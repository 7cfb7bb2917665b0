/* The program that checks Avro data (data/formats/avro/program.h). It reads whole words, so every input lies
 * in memory of exactly its size, where a sanitizer sees a read beyond it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "data/formats/avro/program.h"

static struct schema *parse(const char *text) {
    struct schema *s;
    struct schema_problem why;
    assert_int_equal(schema_parse(&(struct schema_source){SCHEMA_AVRO, text, strlen(text)}, &s, &why), 0);
    return s;
}

/* The program's verdict, which must be that of schema_check. */
static bool accepts(const struct schema *s, const void *bytes, size_t len) {
    struct schema_problem why;
    uint8_t *exact = memcpy(xmalloc(len ? len : 1), bytes, len);
    bool accepted = program_accepts(avro_of(s)->program, exact, exact + len);
    assert_int_equal(accepted, !schema_check(s, &(struct schema_data){NULL, exact, len}, &why));
    free(exact);
    return accepted;
}

static void takes_every_type_whole_and_never_in_part(void **state) {
    static const char json[] = "[{\"a\":[true,-2147483648,9223372036854775807,0.5,\"A\",\"\\u00e9\",null],"
                               "\"b\":[],\"c\":[{\"F\":\"xy\"},{\"float\":1},{\"bytes\":\"\\u00ff\"}]},null]";
    struct schema *s =
        parse("{\"type\":\"array\",\"items\":[\"null\",{\"type\":\"map\",\"values\":"
              "{\"type\":\"array\",\"items\":[\"boolean\",\"int\",\"long\",\"float\",\"double\","
              "\"bytes\",\"string\",\"null\",{\"type\":\"fixed\",\"name\":\"F\",\"size\":2},"
              "{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\"]}]}}]}");
    struct schema_problem why;
    struct strbuf b;
    strbuf_init(&b, 1000);
    assert_int_equal(
        schema_encode(s, &(struct schema_data){NULL, (const uint8_t *)json, strlen(json)}, &b, &why), 0);
    for (size_t len = 0; len <= b.len + 1; len++) assert_int_equal(accepts(s, b.s, len), len == b.len);
    strbuf_free(&b);
    schema_release(s);
}

static void sees_a_bad_byte_anywhere_in_a_string(void **state) {
    struct schema *s =
        parse("{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"a\",\"type\":\"bytes\"},"
              "{\"name\":\"b\",\"type\":\"string\"}]}");
    for (size_t before = 0; before < 9; before++)
        for (size_t len = 0; len < 64; len++) {
            uint8_t data[80], *text = data + before + 2;
            memset(data, 0xff, sizeof data);
            data[0] = (uint8_t)(2 * before);
            text[-1] = (uint8_t)(2 * len);
            memset(text, 'a', len);
            assert_true(accepts(s, data, before + 2 + len));
            for (size_t i = 0; i < len; text[i++] = 'a') {
                text[i] = 0x80;
                assert_false(accepts(s, data, before + 2 + len));
            }
        }
    schema_release(s);
}

static void leaves_the_unusual_to_the_walk(void **state) {
    static const char *const texts[] = {
        "{\"type\":\"array\",\"items\":\"null\"}",
        "{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"next\",\"type\":[\"null\",\"R\"]}]}"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct schema *s = parse(texts[i]);
        struct schema_problem why;
        assert_null(avro_of(s)->program);
        assert_int_equal(schema_check(s, &(struct schema_data){NULL, (const uint8_t *)"\2", 2}, &why), 0);
        schema_release(s);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(takes_every_type_whole_and_never_in_part),
        cmocka_unit_test(sees_a_bad_byte_anywhere_in_a_string),
        cmocka_unit_test(leaves_the_unusual_to_the_walk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
