/* config/own.h: a node runs with the value that it has accepted for one of ottla's own keys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "base/log.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/config/own.h"

static int64_t value_in_node(enum own_id id, const char *text) {
    char setting[128];
    snprintf(setting, sizeof setting, "%s=%s", own_def(id)->name, text);

    struct strbuf error;
    strbuf_init(&error, 4096);
    struct config *config = config_load(NULL, (const char *[]){setting}, 1, NULL, &error);
    if (!config) fail_msg("%s", strbuf_str(&error));

    int64_t value = config_own_number(config, id);
    config_unref(config);
    strbuf_free(&error);
    return value;
}

static void durations_take_effect(void **state) {
    int tried = 0;
    for (enum own_id id = 0; id < OWN_COUNT; id++) {
        if (!own_is_for_node(id) || strcmp(strrchr(own_def(id)->name, '.'), ".ms") != 0) continue;

        assert_int_equal(value_in_node(id, "1m7s"), 67000);
        assert_int_equal(value_in_node(id, "67000"), 67000);
        tried++;
    }
    assert_true(tried >= 5);
    assert_int_equal(value_in_node(OWN_KEY_INDEX_RETENTION_MS, "-1"), -1);
}

int main(void) {
    log_set_level(LOG_FATAL);
    const struct CMUnitTest tests[] = {cmocka_unit_test(durations_take_effect)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
