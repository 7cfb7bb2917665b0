#include "cli/admin.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/ahead.h"
#include "base/io/clock_correction.h"
#include "base/time/parse.h"
#include "cli/client_config.h"
#include "cli/login.h"
#include "cli/outside.h"
#include "client/admin/clock.h"
#include "client/admin/why.h"
#include "client/cluster_clock.h"
#include "client/security.h"
#include "client/text/words.h"
#include "kafka/wire/kerr.h"
#include "cli/names.h"
#include "cli/setting_names.h"
#include "client/fetch/near_replica.h"

enum { RESPONSE_MAX = 256 << 20, SENTENCE_MAX = 8 << 10 };

/* NULL: none. */
static const char *given_bootstrap(const struct cli *c) {
    const char *given = cli_get(c, "bootstrap-server"), *env = getenv("OTTLA_BOOTSTRAP");
    if (!given && c->client_config) given = client_config_get(c->client_config, "bootstrap.servers");
    if (given) return given;
    return env && *env ? env : NULL;
}

const char *admin_bootstrap(const struct cli *c) { return given_bootstrap(c) ?: "127.0.0.1:9092"; }

bool admin_has_bootstrap(const struct cli *c) { return given_bootstrap(c) != NULL; }

static int secure(struct cli *c, struct admin *a) {
    struct client_config *f;
    struct strbuf error;
    int status = client_config_of(c, &f);
    if (status) return status;
    strbuf_init(&error, SENTENCE_MAX);
    if (client_security_read(&a->security, client_config_get, f, cli_outside(), &error))
        status = cli_wrong_usage("%s", strbuf_str(&error));
    strbuf_free(&error);
    return status;
}

/* Kafka's texts for these errors do not say what to do. */
static const char *hint_for_code(int16_t code) {
    if (code == KERR_SECURITY_DISABLED)
        return "; ACLs are off, so every user may do everything. To turn them on, set super.users and "
               "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer in each node's "
               "server.properties, and restart the nodes";

    if (code == KERR_THROTTLING_QUOTA_EXCEEDED)
        return "; the limit is the quota controller_mutation_rate, which `ottla quota describe` shows";

    bool is_denied = code == KERR_TOPIC_AUTHORIZATION_FAILED || code == KERR_GROUP_AUTHORIZATION_FAILED ||
                     code == KERR_CLUSTER_AUTHORIZATION_FAILED ||
                     code == KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    return is_denied ? CLI_ACL_HINT : "";
}

/* A listener does not say why it closes a connection, but the moment suggests what the client lacks. */
static const char *hint_for_connection(const struct admin *a, int err) {
    enum client_failure failure = client_failure(a->client);
    if (failure == CLIENT_FAILURE_UNTRUSTED) return LOGIN_CA_HINT;
    if (err != OE_CLOSED) return "";
    if (failure == CLIENT_FAILURE_CLOSED_AT_ONCE)
        return "; for TLS, pass --ca FILE, and also --login USER if it requires a login";

    /* A listener with SASL answers ApiVersions, and closes the connection at the next request. */
    bool logs_in = a->security && a->security->mechanism;
    bool lacks_login = failure == CLIENT_FAILURE_CLOSED && !logs_in && client_is_reached(a->client);
    return lacks_login ? "; if this listener requires a login, pass --login USER" : "";
}

/* The words before the name of a setting that a broker does not know. They are Apache Kafka's, and a match
 * only adds a hint. */
static const struct {
    const char *words;
    enum setting_owner owner;
} unknown_settings[] = {
    {"Unknown topic config name: ", SETTING_OF_TOPIC},
    {"Unknown group config name: ", SETTING_OF_GROUP},
    {"Unknown client metrics configuration: ", SETTING_OF_SUBSCRIPTION},
    {"Invalid configuration key ", SETTING_OF_QUOTA},
    {": Logger ", SETTING_OF_LOGGERS},
};

/* line: that of admin_rejection, which begins with the name of a topic, a partition or a group. */
static const char *offer_nearest(struct admin *a, int16_t code, const char *line) {
    const char *name = admin_cstr(a, (struct kstr){line, (int32_t)strcspn(line, ":")});
    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION) return cli_name_offer(a, NAME_TOPIC, name, "");
    if (code == KERR_GROUP_ID_NOT_FOUND) return cli_name_offer(a, NAME_GROUP, name, "");

    char word[256];
    for (size_t i = 0; i < sizeof unknown_settings / sizeof *unknown_settings; i++) {
        const char *at = strstr(line, unknown_settings[i].words);
        if (!at || sscanf(at + strlen(unknown_settings[i].words), "%255s", word) != 1) continue;

        struct suggestion nearest = setting_look_up(unknown_settings[i].owner, word);
        return admin_cstr(a, kstr_of(suggest_offer(&nearest)));
    }
    return "";
}

static void print_failure(struct admin *a, const char *line) {
    struct admin_why why = admin_why();
    const char *hint = hint_for_code(why.code);
    if (why.unknown_user) hint = cli_name_offer(a, NAME_LOGIN, why.unknown_user, "");
    if (why.unknown_topic) hint = cli_name_offer(a, NAME_TOPIC, why.unknown_topic, "");

    /* Only Apache Kafka's words distinguish this from a policy, and they only add a hint. */
    if (why.code == KERR_POLICY_VIOLATION && strstr(line, "Excessively large number of partitions"))
        hint = "; the controller has a fixed limit of 10,000 partitions for one request";
    if (why.code && !*hint) hint = offer_nearest(a, why.code, line);
    if (why.err) hint = hint_for_connection(a, why.err);
    if (why.err && !*hint) hint = hint_for_code(client_refusal(a->client));

    /* The advice to check the address would bury the more likely cause. */
    cli_fail("%s%s", why.err && *hint ? client_why(a->client) : line, hint);
}

int admin_begin(struct cli *c, struct admin *a) {
    memset(a, 0, sizeof *a);
    a->fail = print_failure;
    arena_init(&a->arena, (size_t)RESPONSE_MAX * 8);
    if (getenv("OTTLA_TEST_SKIP_PAUSES")) clock_skip_pauses();
    a->timeout_ms = (int)cli_number(c, "timeout-ms", 1, 3600000, 30000);
    int status = c->failed ? c->failed : secure(c, a);
    if (status) return status;

    near_set_rack(client_config_get(c->client_config, CLIENT_RACK_KEY));
    const char *client_id = client_config_get(c->client_config, "client.id");
    struct client_options o = {.bootstrap = admin_bootstrap(c),
                               .client_id = client_id ? client_id : "ottla-cli",
                               .timeout_ms = a->timeout_ms,
                               .max_response = RESPONSE_MAX,
                               .security = a->security,
                               .follows_clock = true};
    if (client_create(&o, &a->client))
        return cli_wrong_usage("--bootstrap-server: %s", client_why(a->client));
    client_set_probing(a->client, true);
    return 0;
}

int admin_connect(struct cli *c, struct admin *a) {
    const int32_t *brokers;
    int brokers_n, status = admin_begin(c, a);
    return status ? status : admin_done(a, client_nodes(a->client, &brokers, &brokers_n));
}

int admin_ask_time(struct cli *c) {
    struct admin a;
    int status = admin_begin(c, &a);
    if (!status) status = admin_learn_time(&a);

    admin_end(&a);
    return status;
}

int admin_ask_time_for(struct cli *c, const char *option) {
    return cli_has(c, option) && time_is_age(cli_get(c, option)) ? admin_ask_time(c) : 0;
}

static void warn_of_wrong_clock(void) {
    static atomic_bool has_warned;
    int64_t behind_ms = clock_correction_ms();
    if (llabs(behind_ms) <= CLUSTER_CLOCK_TOLERATED_MS || atomic_exchange(&has_warned, true)) return;

    char difference[DURATION_TEXT];
    fprintf(
        stderr,
        "ottla: warning: this machine's clock is %s %s the cluster's, so the command goes by the cluster's\n",
        format_duration(difference, llabs(behind_ms)), behind_ms > 0 ? "behind" : "ahead of");
}

void admin_end(struct admin *a) {
    warn_of_wrong_clock();
    client_destroy(a->client);
    client_security_free(a->security);
    arena_free(&a->arena);
}

int admin_run(struct cli *c) {
    struct admin a;
    int status = admin_begin(c, &a);
    if (!status) status = c->command->with_admin(c, &a);

    admin_end(&a);
    return status;
}

int admin_refused(const char *what, int16_t code, struct kstr message) {
    char text[SENTENCE_MAX];
    admin_rejection(what, code, message, text, sizeof text);
    return cli_fail("%s%s", text, hint_for_code(code));
}

int admin_parse_ints(struct admin *a, const char *text, size_t len, char separator, int32_t **v, int32_t *n) {
    const char *end = text + len;
    *n = 0;
    *v = arena_calloc(&a->arena, len / 2 + 1, sizeof **v);
    if (!*v) return OE_LIMIT;
    for (const char *p = text;; p++) {
        int64_t x = 0;
        while (p < end && *p == ' ') p++;
        const char *start = p;
        for (; p < end && *p >= '0' && *p <= '9' && x <= INT32_MAX; p++) x = x * 10 + (*p - '0');
        if (p == start || x > INT32_MAX) return OE_MALFORMED;
        while (p < end && *p == ' ') p++;
        if (p < end && *p != separator) return OE_MALFORMED;
        (*v)[(*n)++] = (int32_t)x;
        if (p == end) return 0;
    }
}
