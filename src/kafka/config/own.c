#include "kafka/config/own.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/prefix.h"
#include "base/strbuf.h"
#include "kafka/config/alerts.h"
#include "kafka/config/connect.h"
#include "kafka/config/internal.h"
#include "kafka/config/leadership.h"
#include "kafka/config/rest.h"
#include "kafka/config/text.h"

#include "base/time/duration.h"
#include "config_own_rows.h" /* own_defs, and own_for_web */

/* ---- the table ---- */

const struct config_def *own_def(enum own_id id) {
    ASSERT((unsigned)id < OWN_COUNT);
    return &own_defs[id];
}

int own_find(const char *name) {
    int family = -1;
    for (int id = 0; id < OWN_COUNT; id++) {
        const char *known = own_defs[id].name;
        size_t last = strlen(known) - 1;
        if (!strcmp(known, name)) return id;
        if (known[last] == '*' && !strncmp(known, name, last)) family = id;
    }
    return family;
}

/* Whichever node is the controller must find the same value, so these count only in the metadata. */
static bool is_for_whole_cluster(enum own_id id) {
    return id == OWN_LEADER_RACKS || id == OWN_MAINTENANCE_ANY;
}

bool own_is_for_node(enum own_id id) {
    return !own_def(id)->internal && !own_for_web[id] && !is_for_whole_cluster(id);
}

bool own_is_for_web(const char *name) {
    int id = own_find(name);
    return id >= 0 && own_for_web[id];
}

const char *own_default(enum own_id id) { return own_def(id)->fallback; }

/* ---- values ---- */

static bool is_number(const struct config_def *def) {
    return def->type == CONFIG_TYPE_INT || def->type == CONFIG_TYPE_LONG;
}

/* A properties file keeps the blanks at the end of a line, so they are allowed. */
static bool read_number(const struct config_def *def, const char *text, int64_t *value) {
    ASSERT(is_number(def) && def->has_low);

    char digits[24];
    size_t len = strcspn(text, " \t");
    if (len >= sizeof digits || text[len + strspn(text + len, " \t")]) return false;
    memcpy(digits, text, len);
    digits[len] = 0;
    return text_integer(digits, (int64_t)def->low, def->has_high ? (int64_t)def->high : INT64_MAX, value);
}

int64_t own_default_number(enum own_id id) {
    const struct config_def *def = own_def(id);
    if (!def->fallback) return 0;
    if (def->type == CONFIG_TYPE_BOOLEAN) return !strcmp(def->fallback, "true");

    int64_t value = 0;
    bool is_valid = read_number(def, def->fallback, &value);
    ASSERT(is_valid);
    return value;
}

/* Kafka's keys that end in .ms take only a number. Ours also take a duration, such as 14d. */
static bool is_duration(const struct config_def *def, const char *text) {
    const char *digits = text + (*text == '-');
    return !strcmp(strrchr(def->name, '.'), ".ms") && digits[strspn(digits, "0123456789 \t")];
}

/* A number or a duration within the key's limits. */
static bool read_value(const struct config_def *def, const char *text, int64_t *value) {
    int64_t ms;
    if (!is_duration(def, text) || duration_parse(kstr_of(text), &ms)) return read_number(def, text, value);

    char number[24];
    snprintf(number, sizeof number, "%lld", (long long)ms);
    return read_number(def, number, value);
}

int own_parse_number(enum own_id id, const char *text, int64_t *value, struct strbuf *error) {
    const struct config_def *def = own_def(id);
    *value = own_default_number(id);
    if (!text || read_value(def, text, value)) return 0;

    char understood[64] = "";
    if (is_duration(def, text)) {
        int64_t ms;
        const char *wrong = duration_parse(kstr_of(text), &ms);
        if (wrong) {
            strbuf_addf(error, "%s=%s: %s, or a number of milliseconds", def->name, text, wrong);
            return OE_INVALID;
        }
        snprintf(understood, sizeof understood, "that is %lld milliseconds; ", (long long)ms);
    }

    strbuf_addf(error, "%s=%s: %sexpected a number ", def->name, text, understood);
    if (def->has_high)
        strbuf_addf(error, "from %lld to %lld", (long long)def->low, (long long)def->high);
    else
        strbuf_addf(error, "of at least %lld", (long long)def->low);
    return OE_INVALID;
}

int own_parse_bool(enum own_id id, const char *text, bool *value, struct strbuf *error) {
    ASSERT(own_def(id)->type == CONFIG_TYPE_BOOLEAN);
    *value = text ? !strcasecmp(text, "true") : own_default_number(id);
    if (!text || *value || !strcasecmp(text, "false")) return 0;

    strbuf_addf(error, "%s=%s: expected true or false", own_def(id)->name, text);
    return OE_INVALID;
}

int own_reject_unknown(const char *name, struct strbuf *error) {
    strbuf_addf(error, "%s: unknown setting; check its spelling in the settings reference", name);
    return OE_INVALID;
}

/* ---- the rule for every key ---- */

static bool is_only_for_listeners(const char *name) {
    static const char *const beginnings[] = {"sasl.enabled.mechanisms",
                                             "sasl.mechanism.",
                                             "sasl.server.",
                                             "sasl.kerberos.principal.",
                                             "sasl.oauthbearer.clock.",
                                             "sasl.oauthbearer.expected.",
                                             "sasl.oauthbearer.jwks.",
                                             "sasl.oauthbearer.jwt.validator.",
                                             "ssl.allow.",
                                             "ssl.client.auth",
                                             "ssl.principal."};
    for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++)
        if (kstr_begins_with(kstr_of(name), beginnings[i])) return true;
    return false;
}

/* What client_security_read and tls_settings_read ask for. Kafka's brokers have most of these keys too. */
const char *own_next_client_key(int *at) {
    static const char *const more[] = {
        "bootstrap.servers", "security.protocol", "sasl.mechanism",   "sasl.mechanisms",
        "sasl.username",     "sasl.password",     "ssl.crl.location", "sasl.oauthbearer.header.urlencode"};
    while (*at < CFG_COUNT) {
        struct kstr key = kstr_of(config_def((enum cfg_id)(*at)++)->name);
        bool is_of_security = kstr_begins_with(key, "ssl.") || kstr_begins_with(key, "sasl.");
        if (is_of_security && !is_only_for_listeners(key.s)) return key.s;
    }
    return (size_t)(*at - CFG_COUNT) < sizeof more / sizeof *more ? more[(*at)++ - CFG_COUNT] : NULL;
}

static bool is_client_key(const char *name) {
    const char *key;
    for (int at = 0; (key = own_next_client_key(&at));)
        if (!strcmp(name, key)) return true;
    return false;
}

/* A family that ends with "client.*" or "ssl.*" has a client's keys. The readers of the others check
 * theirs. */
static bool is_in_family(const struct config_def *def, const char *name) {
    const char *client = strstr(def->name, ".client.*"), *ssl = strstr(def->name, ".ssl.*");
    if (client) return is_client_key(name + (client - def->name) + strlen(".client."));
    return !ssl || is_client_key(name + (ssl - def->name) + strlen("."));
}

bool own_is_unread_client_key(const char *name) {
    int id = own_find(name);
    return id >= 0 && !is_in_family(&own_defs[id], name);
}

static int check_choice(const struct config_def *def, const char *value, struct strbuf *error) {
    for (const char *const *choice = def->choices; *choice; choice++)
        if (!strcmp(*choice, value)) return 0;

    strbuf_addf(error, "%s=%s: expected", def->name, value);
    for (const char *const *choice = def->choices; *choice; choice++)
        strbuf_addf(error, "%s %s", choice == def->choices ? "" : choice[1] ? "," : " or", *choice);
    return OE_INVALID;
}

static int check_value(enum own_id id, const char *value, struct strbuf *error) {
    const struct config_def *def = &own_defs[id];
    int64_t number;
    bool flag;

    if (is_number(def)) return own_parse_number(id, value, &number, error);
    if (def->type == CONFIG_TYPE_BOOLEAN) return own_parse_bool(id, value, &flag, error);
    return def->choices && *value ? check_choice(def, value, error) : 0;
}

static int check_place(enum own_id id, const char *name, enum own_place place, struct strbuf *error) {
    const struct config_def *def = &own_defs[id];
    bool is_at_run_time = place == OWN_FOR_ONE_BROKER || place == OWN_FOR_ALL_BROKERS;

    if (def->internal)
        strbuf_addf(error, "%s: ottla sets this key itself; remove it", name);
    else if (id == OWN_MAINTENANCE_ANY && (place != OWN_FOR_ALL_BROKERS || maintenance_broker_of(name) < 0))
        strbuf_addf(error, "%s has no effect; use `ottla cluster maintenance start ID`", name);
    else if (is_for_whole_cluster(id) && place != OWN_FOR_ALL_BROKERS)
        strbuf_addf(error, "%s: a setting of the whole cluster; use `ottla config set broker default`", name);
    else if (is_at_run_time && def->mode == CONFIG_MODE_READ_ONLY)
        strbuf_addf(error, "Cannot update these configs dynamically: [%s]", name); /* as for Kafka's keys */
    else if (place == OWN_IN_WEB && !own_for_web[id] && id != OWN_WEB_LISTENERS)
        strbuf_addf(error,
                    "%s: a setting of nodes, which `ottla web` does not read; move it to server.properties",
                    name);
    else
        return 0;
    return OE_INVALID;
}

/* Also in capitals, or with a listener's prefix: neither would be found. */
static bool is_meant_as_own(const char *name) {
    const char *base = config_listener_base(name);
    return !strncasecmp(base ? base : name, "ottla.", strlen("ottla."));
}

int own_check(const char *name, const char *value, enum own_place place, struct strbuf *error) {
    if (!is_meant_as_own(name)) return 0;

    int id = own_find(name);
    if (id < 0 && topic_config_find(name) >= 0) {
        strbuf_addf(error, "%s: a setting of topics; use `ottla config set topic NAME`", name);
        return OE_INVALID;
    }

    if (id < 0) return own_reject_unknown(name, error);
    if (own_is_unread_client_key(name)) {
        strbuf_addf(error,
                    "%s has no effect: of a client's settings, ottla reads only bootstrap.servers, "
                    "security.protocol, and those of ssl.* and sasl.* that it knows",
                    name);
        return OE_INVALID;
    }

    if (check_place((enum own_id)id, name, place, error)) return OE_INVALID;
    return check_value((enum own_id)id, value, error);
}

/* ---- a node's configuration ---- */

static bool is_set(const struct config *c, enum own_id id) {
    const char *value = config_raw(c, own_def(id)->name);
    return value && *value;
}

/* For a key that own_check refuses. A configuration that worked with an earlier release must still start the
 * node, so only a key that has always stopped the node or its whole web process does that. To ignore one of
 * those is unsafe: it may be a misspelt ottla.rest.read.only. A wrong key of SQL switches only SQL off. */
static bool stops_node(const struct config *c, const char *name) {
    int id = own_find(name);
    if (own_is_unread_client_key(name)) return false;
    if (id >= 0 && own_is_for_node((enum own_id)id)) return true;

    bool has_console = is_set(c, OWN_WEB_LISTENERS), has_sql = is_set(c, OWN_SQL_LISTENERS);
    if (config_rest_name(name)) return has_console || has_sql;
    return has_console && (config_connect_name(name) || kstr_begins_with(kstr_of(name), CONFIG_ALERTS));
}

int config_check_own(const struct config *c, struct strbuf *error, const char **bad) {
    for (const struct config_pair *pair = c->tidy.pairs; pair < c->tidy.pairs + c->tidy.n; pair++) {
        if (!own_check(pair->name, pair->value, OWN_IN_NODE, error)) continue;
        if (stops_node(c, pair->name)) {
            *bad = pair->name;
            return OE_INVALID;
        }

        if (own_find(pair->name) >= 0) LOG_WARN("config", "%s", strbuf_str(error));
        strbuf_reset(error);
    }
    return 0;
}

int64_t config_own_number(const struct config *c, enum own_id id) {
    const char *text = config_layer_get(c->fixed, own_def(id)->name);
    int64_t value;
    return text && read_value(own_def(id), text, &value) ? value : own_default_number(id);
}

const char *config_client_rack(const struct config *c) {
    return config_layer_get(c->fixed, own_def(OWN_CLIENT_RACK)->name) ?: config_node(c)->rack;
}

int config_own_bool(const struct config *c, const char *name, bool *value, struct strbuf *error) {
    const char *text = config_raw(c, name);
    return text ? own_parse_bool((enum own_id)own_find(name), text, value, error) : 0;
}

int64_t config_group_stall_threshold_ms(const struct config *c) {
    return config_own_number(c, OWN_GROUP_PATIENCE_MS);
}

int64_t config_arrival_timeout_ms(const struct config *c) {
    return config_own_number(c, OWN_ARRIVAL_TIMEOUT_MS);
}

int64_t config_scrub_interval_ms(const struct config *c) {
    return config_own_number(c, OWN_SCRUB_INTERVAL_MS);
}

int64_t config_scrub_max_rate(const struct config *c) {
    return config_own_number(c, OWN_SCRUB_MAX_BYTES_PER_SECOND);
}

int64_t config_journal_bytes(const struct config *c) { return config_own_number(c, OWN_JOURNAL_BYTES); }

int64_t config_key_index_retention_ms(const struct config *c) {
    int64_t ms = config_own_number(c, OWN_KEY_INDEX_RETENTION_MS);
    return ms == -1 ? INT64_MAX : ms;
}
