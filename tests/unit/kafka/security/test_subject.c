/* Subjects of certificates as java.security writes them, and users by ssl.principal.mapping.rules. What is
 * expected here is what Apache Kafka's SslPrincipalMapper and X500Principal answered. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <openssl/x509.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "kafka/security/subject.h"

static void test_a_subject_is_written_as_java_does(void **state) {
    static const struct {
        const char *parts[9]; /* type, value, …; + joins a part to the one before */
        const char *text;
    } rows[] = {
        {{"C", "DE", "O", "Example, Inc.", "CN", "broker"}, "CN=broker,O=Example\\, Inc.,C=DE"},
        {{"O", "a+b=c", "CN", " x\"y\\z;<>#"}, "CN=\\ x\\\"y\\\\z\\;\\<\\>\\#,O=a\\+b\\=c"},
        {{"CN", "J\xc3\xbcrgen"}, "CN=J\xc3\xbcrgen"},
        {{"DC", "org", "CN", "n", "+UID", "u1"}, "CN=n+UID=u1,DC=org"},
        {{"emailAddress", "a@b", "CN", "x"}, "CN=x,1.2.840.113549.1.9.1=#1603614062"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        X509 *c = X509_new();
        X509_NAME *name = X509_get_subject_name(c);
        struct strbuf text;
        strbuf_init(&text, 4096);
        for (const char *const *p = rows[i].parts; *p; p += 2) {
            bool joined = **p == '+';
            assert_true(X509_NAME_add_entry_by_txt(name, *p + joined, MBSTRING_UTF8, (const uint8_t *)p[1],
                                                   -1, -1, joined ? -1 : 0));
        }
        subject_text(c, &text);
        assert_string_equal(strbuf_str(&text), rows[i].text);
        strbuf_free(&text);
        X509_free(c);
    }
}

static void test_the_first_rule_that_matches_names_the_user(void **state) {
    static const struct {
        const char *rules, *subject, *user;
    } rows[] = {
        {"DEFAULT", "CN=a,O=b", "CN=a,O=b"},
        {"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", "CN=duke,OU=ServiceUsers,O=Org", "duke"},
        {"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, DEFAULT", "CN=duke,OU=SME", "CN=duke,OU=SME"},
        {"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", "CN=duke,OU=SME", NULL},
        {"RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L", "OU=x,cn=JBoss.7", "jboss.7"},
        {"RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/U,DEFAULT", "CN=a,OU=b,O=c", "A@B"},
        {"RULE:^CN=(.*)$/$1/L", "CN=\xc3\x84RGER", "\xc3\xa4rger"},
        {"RULE:^CN=(.*?),O=(.*)$/$2-$12-$9/", "CN=a,O=b", "b-a2-$9"},
        {"RULE:CN=a\\/b/c\\/d/", "CN=a/b", "c/d"},
        {"RULE:.*/x/", "CN=a", "xx"}, /* Java replaces the nothing at the end, too */
        {"RULE:^CN=(?<user>[^,]+).*$/${user}/", "CN=alice,O=b", "alice"},
        {"RULE:^CN=([\\w-.]+),.*$/$1/", "CN=a-b.c,O=b", "a-b.c"},
        {"RULE:^CN=([a-z&&[^x]]+)$/$1/,DEFAULT", "CN=max", "CN=max"},
        {"RULE:(?i)^cn=\xc3\xa4(.*)$/$1/,DEFAULT", "CN=\xc3\x84x", "CN=\xc3\x84x"},
        {"RULE:^CN=(.*)$/$1/U", "CN=stra\xc3\x9f", "STRASS"},
        /* Too much work to tell whether the first rule matches: the second must not name the user. */
        {"RULE:^CN=(?:(a+)+b|.*)$/x/,DEFAULT", "CN=aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", NULL},
        {" , RULE:a/b/ ,, DEFAULT ", "c", "c"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct strbuf text;
        struct subject_rules *r;
        strbuf_init(&text, 4096);
        assert_int_equal(subject_rules_parse(rows[i].rules, &r, &text), 0);
        bool found = subject_user(r, rows[i].subject, &text);
        if (found != (rows[i].user != NULL) || (found && strcmp(strbuf_str(&text), rows[i].user) != 0))
            fail_msg("%s on %s: \"%s\"", rows[i].rules, rows[i].subject, strbuf_str(&text));
        subject_rules_free(r);
        strbuf_free(&text);
    }
}

static void test_what_is_no_rule_is_refused(void **state) {
    static const char *const rules[] = {"default",
                                        "DEFAULT/L",
                                        "RULE:CN=(.*?),OU=ServiceUsers.*/$1",
                                        "RULE:a/b/Lx",
                                        "RULE:(/b/",
                                        "ULE:a/b/",
                                        "DEFAULT x",
                                        "RULE:(?<a>.*)/${b}/",
                                        "RULE:(.*)/$x/",
                                        "RULE:.*/$1/",
                                        "RULE:\\p{InGreek}+/x/"};
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        struct strbuf why;
        struct subject_rules *r;
        strbuf_init(&why, 4096);
        assert_int_equal(subject_rules_parse(rules[i], &r, &why), OE_INVALID);
        assert_non_null(strstr(strbuf_str(&why), "ssl.principal.mapping.rules: "));
        strbuf_free(&why);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_subject_is_written_as_java_does),
        cmocka_unit_test(test_the_first_rule_that_matches_names_the_user),
        cmocka_unit_test(test_what_is_no_rule_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
