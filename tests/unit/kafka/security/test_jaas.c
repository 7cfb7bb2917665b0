/* Login modules as people write them. What is expected is what Apache Kafka's JaasConfig and Java's own
 * reader of files do. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "kafka/security/jaas.h"

static void test_options_of_a_property(void **state) {
    static const struct {
        const char *text, *name, *value;
    } rows[] = {
        {"a.B required username=\"al ice\" password=\"x;y=\\\"z\\\"\";", "password", "x;y=\"z\""},
        {"a.B required username='alice' password='it\"s';", "password", "it\"s"},
        {"a.B REQUIRED\n  username=alice\n  password=secret-1.x_$;\n", "password", "secret-1.x_$"},
        {"a.B optional user_alice=\"1\" user_bob-2=\"2\";", "user_bob-2", "2"},
        {"/* who */ a.B required // why\n x=y / the rest\n;", "x", "y"},
        {"a.B required x=\"\\t\\101\\303\\q\\\\\";", "x", "\tA\xc3\x83q\\"},
        {"a.B required x=y x=z;", "x", "z"},
        {"a.B required x=\"j\xc3\xbcrgen\";", "x", "j\xc3\xbcrgen"},
        {"a.B required x=\"\";", "x", ""},
        {"a.B required;", "x", NULL},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct jaas *j;
        struct strbuf error;
        strbuf_init(&error, 1000);
        assert_int_equal(jaas_parse(rows[i].text, &j, &error), 0);
        assert_string_equal(jaas_class(j), "a.B");
        const char *value = jaas_option(j, NULL, rows[i].name);
        if (rows[i].value)
            assert_string_equal(value, rows[i].value);
        else
            assert_null(value);
        assert_null(jaas_option(j, "a.C", rows[i].name));
        jaas_free(j);
    }
}

static void test_what_is_wrong_with_a_property(void **state) {
    static const struct {
        const char *text, *error;
    } rows[] = {
        {"", "Login module not specified in JAAS config"},
        {"a.B", "Login module control flag not specified in JAAS config"},
        {"a.B \"must\";", "Invalid login module control flag 'must' in JAAS config"},
        {"a.B ;", "Login module control flag is not available in the JAAS config"},
        {"a.B required x", "An option in JAAS config is not of the form key=\"value\""},
        {"a.B required password=two words;", "An option in JAAS config is not of the form key=\"value\""},
        {"a.B required x=;", "Value not specified for key 'x' in JAAS config"},
        {"a.B required password=123;", "Value not specified for key 'password' in JAAS config"},
        {"a.B required x=y", "JAAS config entry not terminated by semi-colon"},
        {"a.B required x=y; a.C required;",
         "JAAS config property contains 2 login modules, should be 1 module"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct jaas *j;
        struct strbuf error;
        strbuf_init(&error, 1000);
        assert_int_equal(jaas_parse(rows[i].text, &j, &error), OE_INVALID);
        assert_string_equal(strbuf_str(&error), rows[i].error);
        assert_null(j);
        strbuf_free(&error);
    }
}

static void test_sections_of_a_file(void **state) {
    static const char file[] = "KafkaServer {\n"
                               "  org.apache.kafka.common.security.scram.ScramLoginModule required\n"
                               "  username=\"admin\" password=\"1\";\n"
                               "  org.apache.kafka.common.security.plain.PlainLoginModule required\n"
                               "  username=\"other\" user_alice=\"2\";\n"
                               "};\n"
                               "inside.KafkaServer { a.B required username=\"inner\"; };\n"
                               "KafkaClient { };\n";
    static const struct {
        const char *names[3], *class, *option, *value;
    } rows[] = {
        {{"KafkaServer"}, NULL, "username", "admin"},
        {{"KafkaServer"}, "org.apache.kafka.common.security.plain.PlainLoginModule", "username", "other"},
        {{"inside.KafkaServer", "KafkaServer"}, NULL, "username", "inner"},
        {{"outside.KafkaServer", "KafkaServer"}, NULL, "user_alice", "2"},
        {{"KafkaClient"}, NULL, "username", NULL},
    };
    struct strbuf error;
    struct jaas *j;
    strbuf_init(&error, 1000);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(jaas_parse_file(file, rows[i].names, &j, &error), 0);
        const char *value = jaas_option(j, rows[i].class, rows[i].option);
        if (rows[i].value)
            assert_string_equal(value, rows[i].value);
        else
            assert_null(value);
        jaas_free(j);
    }
    assert_int_equal(jaas_parse_file(file, (const char *const[]){"Client", NULL}, &j, &error), 0);
    assert_null(j);
    assert_int_equal(jaas_parse_file("A { a.B required; }", (const char *const[]){"A", NULL}, &j, &error),
                     OE_INVALID);
    assert_string_equal(strbuf_str(&error), "a section's } is not followed by ;");
    strbuf_free(&error);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_options_of_a_property),
        cmocka_unit_test(test_what_is_wrong_with_a_property),
        cmocka_unit_test(test_sections_of_a_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
