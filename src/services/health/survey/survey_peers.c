/* The survey's step that compares the brokers with each other: their clocks, and their settings. Neither has
 * a right value that could be known from outside, so the majority is taken to be right. */
#include <stdlib.h>
#include <string.h>

#include "api/describe_configs.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "client/admin/access/hidden.h"
#include "client/admin/configs.h"
#include "services/health/rules/alert.h"
#include "services/health/survey/survey.h"

enum {
    CLOCK_ANSWER_MS = 3000, /* a slower answer says too little about when its time was read */
    SETTINGS_SURVEYS = 6, /* settings are many and seldom change, so only one survey in so many reads them */
    SETTINGS_NAMED = 4,
    VALUE_SHOWN = 60,
    SOURCE_DEFAULT = 5, /* in DescribeConfigs */
};

typedef struct describe_configs_response_describe_configs_resource_result setting;

/* ---- clocks ---- */

void survey_note_clock(struct seen_broker *b, int64_t its_ms, int64_t took_ms) {
    b->has_clock = took_ms <= CLOCK_ANSWER_MS && its_ms > 0 && its_ms <= TIME_MOST_MS;
    if (b->has_clock) b->clock_offset_ms = its_ms - (clock_mono_ms() - took_ms / 2);
}

static int by_value(const void *x, const void *y) {
    int64_t a = *(const int64_t *)x, b = *(const int64_t *)y;
    return (a > b) - (a < b);
}

static void compare_clocks(struct survey *out) {
    VEC(int64_t) offsets = {0};
    for (const struct seen_broker *b = out->brokers; b < out->brokers + out->brokers_n; b++)
        if (b->has_clock) vec_push(&offsets, b->clock_offset_ms);
    if (!offsets.n) return;

    /* The surveyor's own clock decides between two halves. */
    if (offsets.n % 2 == 0) vec_push(&offsets, clock_wall_ms() - clock_mono_ms());
    qsort(offsets.at, (size_t)offsets.n, sizeof *offsets.at, by_value);

    for (struct seen_broker *b = out->brokers; b < out->brokers + out->brokers_n; b++)
        if (b->has_clock) b->clock_skew_ms = b->clock_offset_ms - offsets.at[offsets.n / 2];
    vec_free(&offsets);
}

/* ---- settings ---- */

/* Does it name or size something of the broker's machine, or choose what runs there? */
static bool is_about_machine(struct kstr name) {
    static const char *const prefixes[] = {"controller.", "listener.",      "advertised.",  "cordoned.",
                                           "rsm.",        "ottla.web.",     "ottla.rest.",  "ottla.sql.",
                                           "ottla.http.", "ottla.connect.", "ottla.alerts."};
    static const char *const words[] = {"rack",     "roles",    "listeners", "dir",    "dirs",
                                        "location", "path",     "paths",     "file",   "keytab",
                                        "threads",  "fetchers", "buffer",    "queued", "throttled"};
    if (kstr_ends_with(name, ".id")) return true;
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (kstr_begins_with(name, prefixes[i])) return true;

    for (int32_t begin = 0, end = 0; end <= name.len; end++) {
        if (end < name.len && name.s[end] != '.') continue;
        for (size_t i = 0; i < sizeof words / sizeof *words; i++)
            if (kstr_is((struct kstr){name.s + begin, end - begin}, words[i])) return true;
        begin = end + 1;
    }
    return false;
}

struct peer {
    int32_t id;
    bool is_ottla;           /* false: it may be Apache Kafka */
    struct hashmap settings; /* by name */
    const setting *setting;  /* the one that is being compared */
    const char *odd;         /* the list so far */
    int odd_n;
};

struct peers {
    VEC_OF(struct peer);
};

/* false: it does not answer, or the user may not read them. */
static bool ask_settings(const struct surveyor *s, struct admin *a, struct peer *peer) {
    struct describe_configs_request_describe_configs_resource broker = {
        .resource_type = CONFIG_BROKER,
        .resource_name = kstr_of(arena_printf(&a->arena, "%d", peer->id)),
        .configuration_keys_n = -1};
    struct describe_configs_request q = {.resources = &broker, .resources_n = 1};
    struct describe_configs_response r;
    if (!broker.resource_name.s || !survey_ask(s, a, peer->id, API_DESCRIBE_CONFIGS, 0, &q, &r) ||
        r.results_n != 1 || r.results->error_code)
        return false;

    hashmap_init(&peer->settings, clock_entropy());
    for (setting *c = r.results->configs; c < r.results->configs + r.results->configs_n; c++)
        if (c->name.len > 0) hashmap_put(&peer->settings, c->name.s, (size_t)c->name.len, c);
    return true;
}

/* The peer with the value that most have. Of two such values, one that somebody has set wins: a line is
 * sooner lost than made up. */
static const struct peer *find_usual(struct peers *peers) {
    const struct peer *usual = NULL;
    int most = 0;

    vec_each (peer, peers) {
        int weight = peer->setting->config_source != SOURCE_DEFAULT;
        vec_each (other, peers) weight += 2 * kstr_equal(other->setting->value, peer->setting->value);
        if (weight <= most) continue;
        most = weight;
        usual = peer;
    }
    return usual;
}

static const char *describe_value(struct admin *a, const setting *c) {
    if (c->value.len < 0) return "not set";
    return arena_printf(&a->arena, "'%.*s'", c->value.len < VALUE_SHOWN ? c->value.len : VALUE_SHOWN,
                        c->value.s);
}

static void add_to_odd_list(struct admin *a, struct peer *peer, const char *text) {
    if (++peer->odd_n > SETTINGS_NAMED) return;
    peer->odd = arena_printf(&a->arena, "%s%s%s", peer->odd ?: "", peer->odd ? ", " : "", text ?: "");
}

/* Whoever may describe the cluster sees alerts, so only a user's own survey has values. */
static void add_odd_setting(const struct surveyor *s, struct admin *a, struct peer *peer,
                            const struct peer *usual) {
    const char *text = admin_cstr(a, peer->setting->name);
    if (s->is_single)
        text = arena_printf(&a->arena, "%s (%s, but %s on broker %d)", text,
                            describe_value(a, peer->setting) ?: "", describe_value(a, usual->setting) ?: "",
                            usual->id);
    add_to_odd_list(a, peer, text);
}

/* Releases differ in their keys and their defaults, and that is nobody's mistake. */
static void compare_setting(const struct surveyor *s, struct admin *a, struct peers *peers,
                            struct kstr name) {
    bool differs = false;
    vec_each (peer, peers) {
        peer->setting = hashmap_get(&peer->settings, name.s, (size_t)name.len);
        if (!peer->setting || peer->setting->is_sensitive) return;
        differs |= !kstr_equal(peer->setting->value, peers->at[0].setting->value);
    }
    if (!differs || is_about_machine(name)) return;

    const struct peer *usual = find_usual(peers);
    vec_each (peer, peers) {
        bool is_chosen =
            peer->setting->config_source != SOURCE_DEFAULT || usual->setting->config_source != SOURCE_DEFAULT;
        if (is_chosen && !kstr_equal(peer->setting->value, usual->setting->value))
            add_odd_setting(s, a, peer, usual);
    }
}

/* The keys of ottla's own on which all its brokers should agree. */
static const char *const common_own_keys[] = {
    "ottla.arrival.timeout.ms",      "ottla.audit.max.bytes",
    "ottla.group.patience.ms",       "ottla.history.enable",
    "ottla.history.step.ms",         "ottla.key.index.retention.ms",
    "ottla.links.allowed.locations", "ottla.links.config.providers",
    "ottla.metrics.aliases",         "ottla.remote.storage.s3.endpoint",
    "ottla.remote.storage.s3.sse",   "ottla.remote.storage.s3.sse.kms.key.id",
    "ottla.remote.storage.url",      "ottla.repair.enable",
    "ottla.scrub.interval.ms"};

static bool lists_key(const struct peer *peer, const char *name) {
    return hashmap_get(&peer->settings, name, strlen(name)) != NULL;
}

/* A broker lists such a key only if it is set, and then without its value. So all that can be compared is who
 * has set it. */
static void compare_own_key(struct admin *a, struct peers *peers, const char *name) {
    int with = 0, without = 0;
    vec_each (peer, peers) {
        with += peer->is_ottla && lists_key(peer, name);
        without += peer->is_ottla && !lists_key(peer, name);
    }

    bool is_usual = with >= without; /* on a tie, assume that a line was lost rather than added */
    const char *difference = is_usual ? "not set" : "set, unlike on most brokers";
    vec_each (peer, peers)
        if (peer->is_ottla && lists_key(peer, name) != is_usual)
            add_to_odd_list(a, peer, arena_printf(&a->arena, "%s (%s)", name, difference));
}

static void compare_settings(struct surveyor *s, struct admin *a, const struct survey *out) {
    vec_each (odd, &s->odd_settings) free(odd->text);
    s->odd_settings.n = 0;
    if (out->brokers_n < 2 || s->is_denied || hidden_on_cluster(a, ACL_DESCRIBE_CONFIGS)) return;

    struct admin own = *a;
    struct peers peers = {0};
    arena_init(&own.arena, a->arena.limit);
    for (const struct seen_broker *b = out->brokers; b < out->brokers + out->brokers_n; b++) {
        struct peer peer = {b->id, .is_ottla = b->has_clock}; /* Apache Kafka does not report its clock */
        if (b->up && ask_settings(s, &own, &peer)) vec_push(&peers, peer);
    }

    if (peers.n > 1) {
        hashmap_each (setting, c, &peers.at[0].settings) compare_setting(s, &own, &peers, c->name);
        for (size_t i = 0; i < sizeof common_own_keys / sizeof *common_own_keys; i++)
            compare_own_key(&own, &peers, common_own_keys[i]);
    }

    vec_each (peer, &peers) {
        const char *more = peer->odd_n > SETTINGS_NAMED ? ", and more" : "";
        if (peer->odd)
            vec_push(&s->odd_settings, (struct odd_settings){peer->id, xasprintf("%s%s", peer->odd, more)});
        hashmap_free(&peer->settings);
    }
    vec_free(&peers);
    arena_free(&own.arena);
}

void survey_peers(struct surveyor *s, struct admin *a, struct survey *out) {
    compare_clocks(out);

    /* A wait for a restart looks again and again, and settings do not hold it up. */
    if (s->surveys % SETTINGS_SURVEYS == 1 && !s->awaits_moves) compare_settings(s, a, out);
    vec_each (odd, &s->odd_settings) {
        struct seen_broker *b = survey_broker(out, odd->broker);
        if (b) b->odd_settings = admin_cstr(a, kstr_of(odd->text));
    }
}
