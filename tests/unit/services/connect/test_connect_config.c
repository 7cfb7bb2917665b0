/* The judge of hosts, on numeric addresses and without a network. Masks, and the splitting of a whole
 * configuration. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "kafka/config/own.h"
#include "kafka/security/allowed.h"
#include "services/connect/plugins/find.h"
#include "services/connect/plugins/masks.h"

#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))

/* -1: the list is refused. */
static int judge(const char *list, const char *name, const char *address, int port) {
    struct allowed_hosts hosts;
    struct arena arena;
    struct strbuf error;

    arena_init(&arena, SIZE_MAX);
    strbuf_init(&error, 1000);
    int verdict = -1;
    if (!allowed_hosts_parse(&hosts, "key", list ?: own_default(OWN_CONNECT_ALLOWED_HOSTS), &arena, &error))
        verdict = (int)allowed_hosts_judge(&hosts, name ? name : address, address, port);
    strbuf_free(&error);
    arena_free(&arena);
    return verdict;
}

static void hosts_are_judged_by_the_list(void **state) {
    static const struct {
        const char *list, *name, *address;
        int port;
        enum host_verdict verdict;
    } rows[] = {
        {NULL, NULL, "127.0.0.1", 80, HOST_ALLOWED},
        {NULL, NULL, "127.255.0.9", 80, HOST_ALLOWED},
        {NULL, NULL, "::1", 80, HOST_ALLOWED},
        {NULL, NULL, "::ffff:127.0.0.1", 80, HOST_ALLOWED},
        {NULL, "localhost", "192.0.2.1", 80, HOST_NOT_LISTED},
        {"", NULL, "127.0.0.1", 80, HOST_NOT_LISTED},
        {"192.0.2.1", NULL, "127.0.0.1", 80, HOST_NOT_LISTED},
        {"192.0.2.64/27", NULL, "192.0.2.95", 80, HOST_ALLOWED},
        {"192.0.2.64/27", NULL, "192.0.2.96", 80, HOST_NOT_LISTED},
        {"192.0.2.64/27", NULL, "192.0.2.63", 80, HOST_NOT_LISTED},
        {"192.0.2.0/24:5432, 192.0.2.7:80", NULL, "192.0.2.8", 5432, HOST_ALLOWED},
        {"192.0.2.0/24:5432, 192.0.2.7:80", NULL, "192.0.2.8", 80, HOST_NOT_LISTED},
        {"2001:db8::/32", NULL, "2001:db8:1::1", 80, HOST_ALLOWED},
        {"[2001:db8::1]:443", NULL, "2001:db8::1", 443, HOST_ALLOWED},
        {"[2001:db8::1]:443", NULL, "2001:db8::1", 80, HOST_NOT_LISTED},
        {"::/0", NULL, "192.0.2.1", 80, HOST_NOT_LISTED},
        {"0.0.0.0/0", NULL, "2001:db8::1", 80, HOST_NOT_LISTED},
        {"db.example", "DB.example", "192.0.2.1", 80, HOST_ALLOWED},
        {"*.example", "a.b.example", "192.0.2.1", 80, HOST_ALLOWED},
        {"*.example", "an-example", "192.0.2.1", 80, HOST_NOT_LISTED},
        {"*.example", "example", "192.0.2.1", 80, HOST_NOT_LISTED},
        {"*:443", "a.example", "192.0.2.1", 443, HOST_ALLOWED},
    };

    for (int i = 0; i < COUNT(rows); i++)
        if (judge(rows[i].list, rows[i].name, rows[i].address, rows[i].port) != (int)rows[i].verdict)
            fail_msg("row %d: %s", i, rows[i].address);
}

static void no_list_allows_special_addresses(void **state) {
    static const char *const addresses[] = {
        "169.254.0.1",
        "169.254.255.255",
        "::ffff:169.254.0.1",
        "64:ff9b::a9fe:1",
        "fe80::1",
        "febf::1",
        "fe80::1%lo",
        "fd00:ec2::1",
        "100.100.100.200",
        "0.0.0.0",
        "::",
        "224.0.0.1",
        "ff02::1",
        "255.255.255.255",
        "168.63.129.16",
        "192.0.0.192",
        "fd20:ce::254",
    };

    for (int i = 0; i < COUNT(addresses); i++)
        if (judge("*,0.0.0.0/0,::/0,a.example", "a.example", addresses[i], 80) != HOST_FORBIDDEN)
            fail_msg("%s", addresses[i]);
    assert_int_equal(judge("*", NULL, "169.255.0.1", 80), HOST_ALLOWED);
}

static void a_secret_name_is_looked_up_only_if_it_is_listed(void **state) {
    struct allowed_hosts hosts;
    struct arena arena;

    arena_init(&arena, SIZE_MAX);
    assert_int_equal(
        allowed_hosts_parse(&hosts, "key", "0.0.0.0/0, db.example:5432, *.in.example", &arena, NULL), 0);
    assert_true(allowed_hosts_may_look_up(&hosts, "db.example", 5432));
    assert_true(allowed_hosts_may_look_up(&hosts, "a.in.example", 80));
    assert_true(allowed_hosts_may_look_up(&hosts, "2001:db8::1", 80));
    assert_true(allowed_hosts_may_look_up(&hosts, "localhost", 80));

    assert_false(allowed_hosts_may_look_up(&hosts, "db.example", 80));
    assert_false(allowed_hosts_may_look_up(&hosts, "secret.db.example", 5432));
    assert_false(allowed_hosts_may_look_up(&hosts, "secret.localhost", 80));
    assert_false(allowed_hosts_may_look_up(&hosts, "a b.in.example", 80));

    assert_int_equal(allowed_hosts_parse(&hosts, "key", "*, 0.0.0.0/0, *.in.example", &arena, NULL), 0);
    assert_true(allowed_hosts_may_look_up(&hosts, "any.example", 80));
    assert_false(allowed_hosts_may_delegate(&hosts, "any.example", 80));
    assert_true(allowed_hosts_may_delegate(&hosts, "a.in.example", 80));
    arena_free(&arena);
}

static void wrong_lists_are_refused(void **state) {
    static const char *const lists[] = {"192.0.2.0/33", "::/129", "a.example/8", "a.example:0",
                                        "a.example:x",  "[::1",   "[::1]80",     "a b",
                                        "a,,b",         "a*",     "*.",          "http://a"};

    for (int i = 0; i < COUNT(lists); i++)
        if (judge(lists[i], NULL, "127.0.0.1", 80) != -1) fail_msg("%s", lists[i]);
}

static void a_foreign_connectors_secrets_are_known_by_their_names(void **state) {
    struct connect_setting settings[] = {
        {"connector.class", "org.example.Connector"},
        {"topics", "orders"},
        {"connection.uri", "mongodb://db.example/shop"},
        {"other.password", "${env:PASSWORD}"},
        /* From here on they are secret. */
        {"database.password", "x"},
        {"aws.secret.access.key", "x"},
        {"consumer.override.sasl.jaas.config", "x"},
        {"value.converter.basic.auth.user.info", "x"},
        {"first.uri", "mongodb://user:x@db.example/shop"},
        {"second.url", "jdbc:sqlserver://db.example;Password=x"},
        {"headers", "X-Api-Key: x"},
        {"third.password", "x${env:PASSWORD}"},
    };

    connect_mask(settings, COUNT(settings));
    for (int i = 0; i < COUNT(settings); i++)
        assert_int_equal(!strcmp(settings[i].value, CONNECT_MASK), i >= 4);
}

static void every_plugin_is_found_by_its_names(void **state) {
    for (const struct connect_plugin *const *plugin = connect_plugins; *plugin; plugin++) {
        assert_ptr_equal(connect_plugin_find((*plugin)->class_name, CONNECT_ALL_KINDS), *plugin);

        const char *name = connect_plugin_short_name(*plugin);
        assert_string_equal(connect_plugin_short_name(connect_plugin_find(name, CONNECT_ALL_KINDS)), name);
    }

    assert_string_equal(connect_plugin_find("JdbcSink", CONNECT_CONNECTORS)->class_name,
                        "io.debezium.connector.jdbc.JdbcSinkConnector");
    assert_non_null(connect_plugin_find("Json", 1 << CONNECT_CONVERTER));
    assert_null(connect_plugin_find("Json", CONNECT_CONNECTORS));
    assert_null(connect_plugin_find("FileStream", CONNECT_CONNECTORS));
    assert_string_equal(connect_plugin_short_name(connect_plugin_guess("Cast", CONNECT_ALL_KINDS)),
                        "Cast$Value");
}

static const struct connect_setting a_source[] = {
    {"name", "n"},
    {"connector.class", "FileStreamSource"},
    {"file", "/in"},
    {"topic", " t "},
    {"key.converter", "String"},
    {"key.converter.schemas.enable", "false"},
    {"transforms", "a.b, a"},
    {"transforms.a.type", "Filter"},
    {"transforms.a.predicate", "p"},
    {"transforms.a.negate", "TRUE"},
    {"transforms.a.b.type", "RegexRouter"},
    {"transforms.a.b.regex", "(.*)"},
    {"transforms.a.b.replacement", "x$1"},
    {"predicates", "p"},
    {"predicates.p.type", "HasHeaderKey"},
    {"predicates.p.name", "h"},
    {"topic.creation.default.partitions", "3"},
    {"topic.creation.groups", "g"},
    {"topic.creation.g.include", "a.*, b"},
    {"topic.creation.g.exclude", "ab"},
    {"topic.creation.g.replication.factor", "2"},
    {"topic.creation.g.cleanup.policy", "compact"},
};

static void a_configuration_is_split(void **state) {
    static const struct config_pair server[] = {{"ottla.connect.value.converter", "JsonConverter"},
                                                {"ottla.connect.value.converter.schemas.enable", "false"}};
    struct connect_policy *policy;
    struct connect_connector *connector;
    struct connect_error error;

    assert_int_equal(connect_policy_open(&(struct config_layer){server, COUNT(server)}, NULL, &policy, NULL),
                     0);
    if (connect_connector_open(policy, a_source, COUNT(a_source), &connector, &error))
        fail_msg("%s", error.message);

    assert_string_equal(connect_config_text(&connector->config, "topic"), "t");
    assert_false(connect_config_bool(&connector->conversions[CONVERTS_VALUES].config, "schemas.enable"));
    assert_int_equal(connector->stages_n, 2);
    assert_string_equal(connect_config_text(&connector->stages[0].config, "replacement"), "x$1");
    assert_null(connector->stages[0].predicate);
    assert_true(connector->stages[1].is_negated);
    assert_string_equal(connect_config_text(&connector->stages[1].predicate_config, "name"), "h");

    struct connect_new_topic grouped = connect_connector_new_topic(connector, "aa");
    assert_true(grouped.partitions == 3 && grouped.replication_factor == 2 && grouped.configs_n == 1);
    assert_string_equal(grouped.configs[0].name, "cleanup.policy");
    struct connect_new_topic excluded = connect_connector_new_topic(connector, "ab");
    assert_true(excluded.partitions == 3 && excluded.replication_factor == -1 && excluded.configs_n == 0);

    connect_connector_close(connector);
    connect_policy_close(policy);
}

/* Each key is defined once, its default passes its own checks, and a password is never a plain string. */
static void the_keys_of_every_plugin_are_sound(void **state) {
    for (const struct connect_plugin *const *plugin = connect_plugins; *plugin; plugin++) {
        for (const struct connect_key *key = (*plugin)->keys; key && key->name; key++) {
            bool has_default = key->default_value && *key->default_value;
            bool is_choice = key->choices && key->type != CONNECT_KEY_LIST;
            bool is_used = !(key->flags & (CONNECT_IGNORED | CONNECT_UNSUPPORTED));

            if (connect_key_find((*plugin)->keys, key->name) != key ||
                (key->new_name && !connect_key_find((*plugin)->keys, key->new_name)) ||
                (has_default && is_choice && connect_key_choice(key, key->default_value) < 0) ||
                (is_used && strstr(key->name, "password") && key->type != CONNECT_KEY_PASSWORD))
                fail_msg("%s: %s", (*plugin)->class_name, key->name);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_are_judged_by_the_list),
        cmocka_unit_test(no_list_allows_special_addresses),
        cmocka_unit_test(a_secret_name_is_looked_up_only_if_it_is_listed),
        cmocka_unit_test(wrong_lists_are_refused),
        cmocka_unit_test(a_foreign_connectors_secrets_are_known_by_their_names),
        cmocka_unit_test(every_plugin_is_found_by_its_names),
        cmocka_unit_test(a_configuration_is_split),
        cmocka_unit_test(the_keys_of_every_plugin_are_sound),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
