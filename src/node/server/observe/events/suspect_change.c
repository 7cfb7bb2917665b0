#include "node/server/observe/events/suspect_change.h"

#include "kafka/wire/acl.h"

enum {
    JUST_BEFORE_MS = 60000,
    PROPAGATION_MS = 1000, /* another broker may have applied a change this much earlier */
    SETTLING_MS = 5000,    /* a change this close to the last failure may be the repair */
};

enum relevance { UNRELATED, NEARBY, EXPLAINS };

/* A cause, and a part of the name of a setting that can bring it about. */
static const struct {
    const char *cause, *setting;
} effects[] = {
    {"MESSAGE_TOO_LARGE", "max.message.bytes"},
    {"MESSAGE_TOO_LARGE", "message.max.bytes"},
    {"MESSAGE_TOO_LARGE", "compression.type"},
    {"RECORD_LIST_TOO_LARGE", "segment.bytes"},
    {"UNSUPPORTED_COMPRESSION_TYPE", "compression.type"},
    {"INVALID_TIMESTAMP", "message.timestamp"},
    {"INVALID_RECORD", "cleanup.policy"},
    {"INVALID_RECORD", "validation"},
    {"INVALID_RECORD", "subject"},
    {"NOT_ENOUGH_REPLICAS", "min.insync.replicas"},
    {"NOT_ENOUGH_REPLICAS_AFTER_APPEND", "min.insync.replicas"},
    {"OFFSET_OUT_OF_RANGE", "retention"},
    {"UNKNOWN_MEMBER_ID", "session.timeout"},
    {"GROUP_MAX_SIZE_REACHED", "max.size"},
    {"LISTENER_NOT_FOUND", "listeners"},
    {"too-many-connections", "max.connections.per.ip"},
    {"listener-full", "max.connection"},
    {"tls-failed", "ssl."},
    {"login-failed", "sasl."},
    {"old-timestamps", "message.timestamp.type"},
    {"bad-certificate", "ssl.keystore"},
    {"slow", "flush."},
};

static enum relevance rate_setting(const struct symptom *s, const struct recent_change *c) {
    for (size_t i = 0; i < sizeof effects / sizeof *effects; i++)
        if (!strcmp(s->cause, effects[i].cause) && strstr(c->key, effects[i].setting)) return EXPLAINS;
    return NEARBY;
}

static const char *user_of(const struct symptom *s) { return *s->user ? s->user : "ANONYMOUS"; }

static bool quota_part_fits(const char *part, const char *name) {
    return !part || !*part || !strcmp(part, name);
}

static bool is_its_quota(const struct symptom *s, const struct recent_change *c) {
    return !strcmp(c->key, s->cause) && quota_part_fits(c->user, user_of(s)) &&
           quota_part_fits(c->client, s->clients[0].id) && quota_part_fits(c->host, s->clients[0].host);
}

static enum relevance rate_acl(const struct symptom *s, const struct recent_change *c) {
    if (error_class_of(s->error) != ERROR_DENIED) return UNRELATED;

    bool same_type = c->resource_type == s->resource_type;
    size_t compared = strlen(c->resource) + !c->is_prefix;
    bool covers = same_type && (!strcmp(c->resource, "*") || !strncmp(c->resource, s->resource, compared));
    const char *colon = strchr(c->user, ':');
    bool same_user = colon && (!strcmp(colon + 1, "*") || !strcmp(colon + 1, user_of(s)));

    /* A commit needs rights on its topics too, and a write on its transactional id. */
    bool takes_away = same_user && c->denies == (c->kind == CHANGE_ACL_CREATED);
    if (takes_away && covers) return EXPLAINS;
    if (takes_away && !same_type) return NEARBY;

    /* With allow.everyone.if.no.acl.found, a resource's first ACL shuts out everybody else. */
    return covers && c->kind == CHANGE_ACL_CREATED ? NEARBY : UNRELATED;
}

static enum relevance rate_change(const struct symptom *s, const struct recent_change *c) {
    bool same_name = !strcmp(c->resource, s->resource);

    switch (c->kind) {
    case CHANGE_TOPIC_SETTING:
        return same_name && s->resource_type == ACL_TOPIC ? rate_setting(s, c) : UNRELATED;
    case CHANGE_GROUP_SETTING:
        return same_name && s->resource_type == ACL_GROUP ? rate_setting(s, c) : UNRELATED;
    case CHANGE_BROKER_SETTING: return rate_setting(s, c);
    case CHANGE_QUOTA: return is_its_quota(s, c) ? EXPLAINS : UNRELATED;
    case CHANGE_TOPIC_DELETED:
        if (!same_name || s->resource_type != ACL_TOPIC) return UNRELATED;
        return error_class_of(s->error) == ERROR_NO_TOPIC ? EXPLAINS : NEARBY;
    case CHANGE_ACL_CREATED:
    case CHANGE_ACL_DELETED: return rate_acl(s, c);
    default: return !strcmp(s->cause, "login-failed") && !strcmp(c->resource, s->user) ? EXPLAINS : UNRELATED;
    }
}

/* Higher is likelier; 0: it is no suspect. A streak may begin with a stray, before the change. */
static int rank_change(const struct symptom *s, const struct recent_change *c, enum relevance relevance) {
    int64_t earlier_ms = s->streak.first_ms - c->at_ms;
    bool came_before = earlier_ms >= -PROPAGATION_MS, is_close = came_before && earlier_ms <= JUST_BEFORE_MS;

    if (relevance != EXPLAINS) return relevance == NEARBY && is_close;
    if (is_close) return 4;
    if (came_before) return earlier_ms <= CHANGE_SUSPECT_MS ? 2 : 0;
    return c->at_ms < s->streak.last_ms - SETTLING_MS && s->streak.kind == SYMPTOM_REFUSED ? 3 : 0;
}

const struct recent_change *suspect_change(const struct symptom *s, const struct recent_change *changes,
                                           int32_t n, bool *explains) {
    const struct recent_change *best = NULL;
    int best_rank = 0;

    for (const struct recent_change *c = changes; c < changes + n; c++) {
        enum relevance relevance = rate_change(s, c);
        int rank = rank_change(s, c, relevance);
        if (!rank || rank < best_rank || (rank == best_rank && c->at_ms < best->at_ms)) continue;

        best = c;
        best_rank = rank;
        *explains = relevance == EXPLAINS;
    }
    return best;
}
