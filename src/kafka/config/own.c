#include "kafka/config/own.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/strbuf.h"
#include "kafka/config/internal.h"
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

bool own_is_for_node(enum own_id id) { return !own_def(id)->internal && !own_for_web[id]; }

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

/* ---- a node's configuration ---- */

int config_check_own(const struct config *c, struct strbuf *error, const char **bad) {
    for (enum own_id id = 0; id < OWN_COUNT; id++) {
        if (!own_is_for_node(id)) continue;

        const struct config_def *def = &own_defs[id];
        struct config_layer layer = def->mode == CONFIG_MODE_READ_ONLY ? c->fixed : c->current;
        const char *text = config_layer_get(layer, def->name);
        int64_t number;
        bool flag;
        if ((is_number(def) && own_parse_number(id, text, &number, error)) ||
            (def->type == CONFIG_TYPE_BOOLEAN && own_parse_bool(id, text, &flag, error))) {
            *bad = def->name;
            return OE_INVALID;
        }
    }
    return 0;
}

int64_t config_own_number(const struct config *c, enum own_id id) {
    const char *text = config_layer_get(c->fixed, own_def(id)->name);
    int64_t value;
    return text && read_value(own_def(id), text, &value) ? value : own_default_number(id);
}

int config_own_bool(const struct config *c, const char *name, bool *value, struct strbuf *error) {
    const char *text = config_raw(c, name);
    return text ? own_parse_bool((enum own_id)own_find(name), text, value, error) : 0;
}

int64_t config_group_patience_ms(const struct config *c) {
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
