#include "services/host/settings.h"

#include <strings.h>

#include "base/err.h"
#include "base/number.h"
#include "kafka/config/rest.h"

enum {
    DAY_MS = 24 * 60 * 60 * 1000,
    STORE_MOST_MS = DAY_MS / 24, /* far less than a leader remembers a producer (schema_writer.c) */
};

static const struct number {
    char name[40];
    size_t at; /* in struct web_settings */
    int64_t standard, least, most;
} numbers[] = {
    {"idle.timeout.ms", offsetof(struct web_settings, idle_ms), 60000, 100, DAY_MS},
    {"schemas.timeout.ms", offsetof(struct web_settings, store_ms), 15000, 100, STORE_MOST_MS},
    {"login.check.ms", offsetof(struct web_settings, login_check_ms), 30000, 0, 60000},
    {"login.max.age.ms", offsetof(struct web_settings, login_age_ms), DAY_MS / 2, 100, 30LL * DAY_MS},
    {"consumer.instance.timeout.ms", offsetof(struct web_settings, instance_ms), 300000, 100, 30LL * DAY_MS},
    {"consumer.instances.max", offsetof(struct web_settings, instances_max), 1000, 0, 100000},
    {"consumer.session.timeout.ms", offsetof(struct web_settings, session_ms), 15000, 1000, DAY_MS},
};
enum { NUMBERS = sizeof numbers / sizeof *numbers };

static int64_t *place_of(struct web_settings *s, const struct number *n) {
    return (int64_t *)((char *)s + n->at);
}

static int read_peers(struct web_settings *s, const char *list, struct strbuf *error) {
    int n = 0;
    for (const char *p = s->peers = list; *(p += strspn(p, ", \t")); p += strcspn(p, ", \t")) {
        bool is_url = !strncasecmp(p, "http://", 7) || !strncasecmp(p, "https://", 8);
        if (is_url && strcspn(p, ", \t") < WEB_PEER_URL && ++n <= WEB_PEERS_MAX) continue;
        strbuf_addf(error,
                    CONFIG_REST "peers: write up to %d addresses like http://host:8080, separated by commas",
                    WEB_PEERS_MAX);
        return OE_INVALID;
    }
    return 0;
}

static int read_boolean(const char *name, const char *value, bool *out, struct strbuf *error) {
    *out = !strcasecmp(value, "true");
    if (*out || !strcasecmp(value, "false")) return 0;

    strbuf_addf(error, CONFIG_REST "%s: write true or false", name);
    return OE_INVALID;
}

static int read_one(struct web_settings *s, const char *name, const char *value, struct strbuf *error) {
    if (!strcmp(name, "peers")) return read_peers(s, value, error);
    if (!strcmp(name, "read.only")) return read_boolean(name, value, &s->is_read_only, error);
    if (!strncmp(name, "oidc.", 5)) return oidc_settings_set(&s->oidc, name + 5, value, error);
    if (!strncmp(name, "ssl.", 4)) {
        s->has_tls = true;
        return 0;
    }
    for (const struct number *n = numbers; n < numbers + NUMBERS; n++) {
        if (strcmp(n->name, name) != 0) continue;
        if (!number_parse(kstr_of(value), n->least, n->most, place_of(s, n))) return 0;
        strbuf_addf(error, CONFIG_REST "%s: write a number from %lld to %lld", name, (long long)n->least,
                    (long long)n->most);
        return OE_INVALID;
    }
    strbuf_addf(error, CONFIG_REST "%s: there is no such setting", name);
    return OE_INVALID;
}

int web_settings_read(struct web_settings *s, const struct config_layer *all, struct strbuf *error) {
    int err = 0;
    *s = (struct web_settings){0};
    for (const struct number *n = numbers; n < numbers + NUMBERS; n++) *place_of(s, n) = n->standard;
    for (int32_t i = 0; i < all->n && !err; i++) {
        const char *name = config_rest_name(all->pairs[i].name);
        if (name && all->pairs[i].value) err = read_one(s, name, all->pairs[i].value, error);
    }
    return err ? err : oidc_settings_finish(&s->oidc, error);
}
