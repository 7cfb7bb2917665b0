/* Bearer tokens against a clock of the test's. Keys and token are those of RFC 7515, A.3. What Apache Kafka
 * says to many others is compared in tests/compat. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/err.h"
#include "kafka/security/jwt.h"

static const char keys_text[] =
    "{\"keys\":[{\"kty\":\"oct\",\"k\":\"AAAA\"},{\"kty\":\"EC\",\"crv\":\"P-256\","
    "\"x\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\","
    "\"y\":\"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0\"}]}";
/* {"iss":"joe","exp":1300819380,"http://example.com/is_root":true} */
static const char token[] =
    "eyJhbGciOiJFUzI1NiJ9."
    "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cn"
    "VlfQ."
    "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q";

static int check(const char *text, const struct jwks *keys, const struct jwt_rules *rules, int64_t now_s,
                 const char *reason) {
    struct strbuf why;
    struct jwt t;
    strbuf_init(&why, 1000);
    int err = jwt_check(text, strlen(text), rules, keys, now_s * 1000, &t, &why);
    assert_string_equal(strbuf_str(&why), reason);
    strbuf_free(&why);
    free(t.subject);
    return err;
}

static void test_a_signature_by_others_is_known(void **state) {
    struct jwt_rules rules = {.subject_claim = "iss", .scope_claim = "scope"};
    struct jwks *keys;
    struct strbuf error;
    char changed[sizeof token];
    strbuf_init(&error, 1000);
    assert_int_equal(jwks_parse(keys_text, sizeof keys_text - 1, &keys, &error), 0);
    /* Behind the signature is what Kafka wants of a token. */
    assert_int_equal(check(token, keys, &rules, 1300819000, "it has no issue time (iat)"), OE_INVALID);
    memcpy(changed, token, sizeof token);
    changed[sizeof token - 10] ^= 1;
    assert_int_equal(check(changed, keys, &rules, 1300819000, "its signature is wrong"), OE_INVALID);
    assert_int_equal(check(token, NULL, &rules, 1300819000, "no key of ES256 fits it (kid none)"),
                     OE_NOTFOUND);
    jwks_unref(keys);
}

static void test_an_unsigned_token_has_its_time(void **state) {
    static const struct {
        int64_t now_s;
        const char *why;
    } rows[] = {{999, "it was issued in the future"},
                {1000, ""},
                {1599, ""},
                {1600, "it has expired"},
                {1700, "it has expired"}};
    struct jwt_rules rules = {.is_unsigned = true, .subject_claim = "sub", .scope_claim = "scope"};
    struct strbuf text;
    strbuf_init(&text, 1000);
    jwt_write_unsigned("al\"ice", 1000000, 600000, &text);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_int_equal(check(strbuf_str(&text), NULL, &rules, rows[i].now_s, rows[i].why),
                         *rows[i].why ? OE_INVALID : 0);
    rules.skew_ms = 200000;
    assert_int_equal(check(strbuf_str(&text), NULL, &rules, 1700, ""), 0);
    rules.scopes = (struct config_list){(const char *const[]){"read"}, 1};
    assert_int_equal(check(strbuf_str(&text), NULL, &rules, 1100, "it lacks the scope read"), OE_RANGE);
    strbuf_free(&text);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_signature_by_others_is_known),
        cmocka_unit_test(test_an_unsigned_token_has_its_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
