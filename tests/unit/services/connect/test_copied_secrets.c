/* A copy judges a connector's settings by their names, and the API by the plug-ins' keys. They must agree. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "client/service_copy/secrets.h"
#include "services/connect/plugins/find.h"

static const char *prefix_of(const struct connect_plugin *plugin) {
    if (plugin->kind == CONNECT_CONVERTER) return "value.converter.";
    if (plugin->kind == CONNECT_TRANSFORM) return "transforms.passthrough.";
    return plugin->kind == CONNECT_PREDICATE ? "predicates.authored." : "";
}

static void check_key(const struct connect_plugin *plugin, const struct connect_key *key) {
    char name[300];
    snprintf(name, sizeof name, "%s%s%s", prefix_of(plugin), key->name,
             key->flags & CONNECT_PREFIX ? "x" : "");
    bool is_secret = setting_is_secret(name, key->type == CONNECT_KEY_BOOLEAN ? "true" : "text");
    bool is_used = !(key->flags & (CONNECT_PREFIX | CONNECT_UNSUPPORTED | CONNECT_IGNORED));

    if (key->type == CONNECT_KEY_PASSWORD && !is_secret) fail_msg("a copy would have the secret %s", name);
    if (key->type != CONNECT_KEY_PASSWORD && is_used && is_secret) fail_msg("a copy would lack %s", name);
    if (key->flags & CONNECT_TARGET && !setting_directs_secrets(name))
        fail_msg("a fail-back could send a secret elsewhere by %s", name);
}

static void every_key_is_judged_alike(void **state) {
    int checked = 0;
    for (const struct connect_plugin *const *plugin = connect_plugins; *plugin; plugin++)
        for (const struct connect_key *key = (*plugin)->keys; key && key->name; key++, checked++)
            check_key(*plugin, key);
    assert_true(checked > 100);
}

static void a_value_can_decide(void **state) {
    assert_true(setting_is_secret("connection.url", "jdbc:postgresql://db/shop?password=x"));
    assert_true(setting_is_secret("value.converter.schema.registry.url", "https://me:x@registry/"));
    assert_true(setting_is_secret("store.url", "https://account.invalid/lake?sv=1&sig=x"));
    assert_true(setting_is_secret("store.url", "AccountName=a;AccountKey=x"));
    assert_true(setting_is_secret("iceberg.catalog.warehouse", "abfss://me:x@account.invalid/"));
    assert_false(setting_is_secret("iceberg.catalog.warehouse", "abfss://lake@account.invalid/"));
    assert_true(setting_is_secret("database.password", "x${env:PASSWORD}"));
    assert_false(setting_is_secret("database.password", "${env:PASSWORD}"));
    assert_false(setting_is_secret("value.converter.schema.registry.url", "https://registry/"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_key_is_judged_alike),
        cmocka_unit_test(a_value_can_decide),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
