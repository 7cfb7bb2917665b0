/* Users by sasl.kerberos.principal.to.local.rules. What is expected is what Apache Kafka's KerberosShortNamer
 * and its tests say. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "kafka/security/kerberos_names.h"

enum { RULES = 4 };

static struct config_list list_of(const char *const rules[RULES]) {
    struct config_list l = {rules, 0};
    while (l.n < RULES && rules[l.n]) l.n++;
    return l;
}

static void test_the_first_rule_that_fits_names_the_user(void **state) {
    static const struct {
        const char *rules[RULES], *principal, *user;
    } rows[] = {
        {{"DEFAULT"}, "App.service-name/example.com@REALM.COM", "App.service-name"},
        {{"DEFAULT"}, "alice@REALM.COM", "alice"},
        {{"DEFAULT"}, "alice@OTHER.COM", NULL},
        {{"DEFAULT"}, "alice", "alice"},
        {{"RULE:[1:$1](App\\..*)s/App\\.(.*)/$1/g", "DEFAULT"}, "App.service@REALM.COM", "service"},
        {{"RULE:[2:$1](App\\..*)s/App\\.(.*)/$1/g", "DEFAULT"}, "App.service/host@REALM.COM", "service"},
        {{"RULE:[2:$1]/L", "DEFAULT"}, "User/root@REALM.COM", "user"},
        {{"RULE:[1:$1]/U"}, "user@OTHER.COM", "USER"},
        {{"RULE:[1:$1@$0](.*@OTHER)s/@.*//"}, "user@OTHER", "user"},
        {{"RULE:[1:$1]s/a/b/"}, "aaa@X", "baa"},
        {{"RULE:[1:$1]s/a/b/g"}, "aaa@X", "bbb"},
        {{"RULE:[1:$1@$0]"}, "user@X", NULL}, /* not a simple name */
        {{"RULE:[1:$2]"}, "user@X", NULL},
        {{"RULE:[1:$10]", "DEFAULT"}, "user@REALM.COM", NULL},
        {{"RULE:[1:$1]([\\w-.]+)s/(?<name>[a-z]+)-.*/${name}/"}, "app-1.2@X", "app"},
        {{"RULE:[1:$1]/L"}, "\xc3\x84RGER@X", "\xc3\xa4rger"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct kerberos_names *k;
        struct strbuf user, error;
        strbuf_init(&user, 1000);
        strbuf_init(&error, 1000);
        assert_int_equal(kerberos_names_parse(list_of(rows[i].rules), "REALM.COM", &k, &error), 0);
        assert_int_equal(kerberos_user(k, rows[i].principal, &user), rows[i].user != NULL);
        if (rows[i].user) assert_string_equal(strbuf_str(&user), rows[i].user);
        strbuf_free(&user);
        kerberos_names_free(k);
    }
}

static void test_a_rule_that_is_none_is_refused(void **state) {
    static const char *const rows[][RULES] = {{"default"},
                                              {"DEFAUL"},
                                              {"DEFAULT/L"},
                                              {"RULE:[:$1]"},
                                              {"RULE:[1:$1"},
                                              {"RULE:[1:$1]x"},
                                              {"RULE:[1:$1]s/a/b"},
                                              {"RULE:[1:$1](a"},
                                              {"RULE:[1:$1]/L/g"},
                                              {"RULE:[1:$1]s/(a)/$2/"},
                                              {"RULE:[1:$1]s/a/${b}/"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct kerberos_names *k;
        struct strbuf error;
        strbuf_init(&error, 1000);
        assert_int_equal(kerberos_names_parse(list_of(rows[i]), "X", &k, &error), OE_INVALID);
        assert_non_null(strstr(strbuf_str(&error), rows[i][0]));
        strbuf_free(&error);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_first_rule_that_fits_names_the_user),
        cmocka_unit_test(test_a_rule_that_is_none_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
