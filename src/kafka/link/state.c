/* Both values are lists of NAME=VALUE. A reader ignores names that it does not know, so later versions can
 * add fields.
 *
 * A mirror's value is one line, with commas between the fields; none of its texts can hold a comma:
 *
 *     state=following,link=dr,id=…,source=…,revision=0,since=1700000000000
 *
 * A link's value has the form of a properties file. After its first empty line come the client's properties,
 * exactly as they were given. */
#include "kafka/link/state.h"

#include "base/arena.h"
#include "base/err.h"
#include "base/number.h"
#include "base/strbuf.h"
#include "kafka/config/properties.h"

#include <inttypes.h>
#include <stdio.h>

static const char *const link_states[] = {
    [LINK_RUNNING] = "running",
    [LINK_PAUSED] = "paused",
    [LINK_ENDING] = "ending",
    [LINK_ENDED] = "ended",
};

static const char *const mirror_states[] = {
    [MIRROR_NONE] = "none",       [MIRROR_FOLLOWING] = "following", [MIRROR_REWINDING] = "rewinding",
    [MIRROR_STOPPED] = "stopped", [MIRROR_RESTORING] = "restoring", [MIRROR_READ_ONLY] = "read-only",
    [MIRROR_ENDED] = "ended",
};

static const struct {
    const char *name, *text;
} reasons[] = {
    [MIRROR_REASON_NONE] = {"", ""},
    [MIRROR_SOURCE_TRUNCATED] = {"source-truncated", "the source has lost records that this mirror has"},
    [MIRROR_SOURCE_DIFFERS] = {"source-differs", "the source has other records at the same offsets"},
    [MIRROR_SOURCE_DELETED] = {"source-deleted", "the topic was deleted at the source"},
    [MIRROR_SOURCE_RECREATED] = {"source-recreated", "the topic was deleted and created again at the source"},
    [MIRROR_MISSED_TOMBSTONES] = {"missed-tombstones",
                                  "it was not copied for longer than delete.retention.ms, and may have "
                                  "missed tombstones"},
    [MIRROR_OLD_FORMAT] = {"old-format", "the source has records in a format from before Kafka 0.11"},
    [MIRROR_BAD_BATCH] = {"bad-batch", "the source has sent a batch that is damaged or cannot be stored"},
    [MIRROR_EPOCH_TOO_HIGH] = {"epoch-too-high", "the source's leader epoch is too high for a failover"},
    [MIRROR_REVERSED] = {"reversed", "it was the source until the link was reversed"},
    [MIRROR_UNKNOWN_REASON] = {"unknown", "a later version of ottla has stopped it"},
};

#define COUNT_OF(array) ((int)(sizeof(array) / sizeof *(array)))

static bool starts_with(struct kstr text, struct kstr prefix) {
    return text.len >= prefix.len && !memcmp(text.s, prefix.s, (size_t)prefix.len);
}

/* -1: it is not one of them. */
static int index_of(struct kstr name, const char *const *names, int n) {
    for (int i = 0; i < n; i++)
        if (kstr_is(name, names[i])) return i;
    return -1;
}

static bool read_id(struct kstr text, struct uuid *id) {
    char copy[UUID_TEXT] = "";
    if (text.len != UUID_TEXT - 1) return false;
    memcpy(copy, text.s, UUID_TEXT - 1);
    return !uuid_parse(copy, id);
}

static bool read_int64(struct kstr text, int64_t *value) { return !number_parse(text, -1, INT64_MAX, value); }

static bool read_int32(struct kstr text, int32_t *value) {
    int64_t wide;
    if (number_parse(text, -1, INT32_MAX, &wide)) return false;
    *value = (int32_t)wide;
    return true;
}

bool link_key_is_reserved(struct kstr key) {
    return kstr_is(key, MIRROR_KEY) || starts_with(key, KSTR(LINK_KEY_PREFIX));
}

const char *link_name_problem(struct kstr name) {
    if (name.len <= 0) return "A link needs a name.";
    if (name.len > LINK_NAME_MAX) return "The name of a link can have at most 100 characters.";

    for (int32_t i = 0; i < name.len; i++) {
        char c = name.s[i];
        bool alphanumeric = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (i == 0 && !alphanumeric) return "The name of a link must start with an ASCII letter or a digit.";
        if (!alphanumeric && c != '.' && c != '_' && c != '-')
            return "The name of a link can have only ASCII letters, digits, '.', '_' and '-'.";
    }
    return NULL;
}

/* ---- eras ---- */

int32_t era_raised_epoch(int32_t source_epoch) {
    if (source_epoch < 0) return 0;

    /* The headroom never takes more than half of what is left, which the mirror's own elections need. */
    int32_t left = ERA_EPOCHS - 1 - source_epoch % ERA_EPOCHS;
    return source_epoch + (left / 2 < ERA_HEADROOM ? left / 2 : ERA_HEADROOM);
}

/* ---- a link ---- */

const char *link_state_name(enum link_state state) {
    return (unsigned)state < COUNT_OF(link_states) ? link_states[state] : "unknown";
}

/* A copy in the arena; "" if the field is missing, NULL without memory. */
static const char *copy_field(const struct properties *fields, const char *name, struct arena *a) {
    const char *value = properties_get(fields, name);
    return value ? arena_strndup(a, value, strlen(value)) : "";
}

static int link_from_fields(const struct properties *fields, struct arena *a, struct link_config *link) {
    int state = index_of(kstr_of(properties_get(fields, "state")), link_states, COUNT_OF(link_states));
    bool whole = state >= 0 && read_id(kstr_of(properties_get(fields, "id")), &link->id) &&
                 read_int32(kstr_of(properties_get(fields, "revision")), &link->revision) &&
                 read_int64(kstr_of(properties_get(fields, "created")), &link->created_ms) &&
                 read_int64(kstr_of(properties_get(fields, "since")), &link->since_ms) &&
                 read_int64(kstr_of(properties_get(fields, "throttle")), &link->throttle);
    if (!whole) return OE_MALFORMED;

    link->state = (enum link_state)state;
    link->acls = kstr_is(kstr_of(properties_get(fields, "acls")), "true");
    link->source = copy_field(fields, "source", a);
    link->source_cluster_id = copy_field(fields, "cluster", a);
    link->brokers = copy_field(fields, "brokers", a);
    link->topics = copy_field(fields, "topics", a);
    link->groups = copy_field(fields, "groups", a);
    link->torn = copy_field(fields, "torn", a);

    bool copied = link->source && link->source_cluster_id && link->brokers && link->topics && link->groups;
    return copied && link->torn ? 0 : OE_NOMEM;
}

struct uuid link_config_commit_fence(struct kstr value) {
    static const char field[] = "\nfence=";
    const char *gap = value.len > 0 ? memmem(value.s, (size_t)value.len, "\n\n", 2) : NULL;
    const char *at = gap ? memmem(value.s, (size_t)(gap - value.s), field, sizeof field - 1) : NULL;
    if (!at) return (struct uuid){0};

    struct uuid fence;
    at += sizeof field - 1;
    return read_id((struct kstr){at, (int32_t)strcspn(at, "\n")}, &fence) ? fence : (struct uuid){0};
}

int link_config_parse(struct kstr name, struct kstr value, struct arena *a, struct link_config *link) {
    *link = (struct link_config){0};
    if (link_name_problem(name) || value.len <= 0 || memchr(value.s, 0, (size_t)value.len))
        return OE_MALFORMED;

    const char *gap = memmem(value.s, (size_t)value.len, "\n\n", 2);
    if (!gap) return OE_MALFORMED;

    link->name = arena_strndup(a, name.s, (size_t)name.len);
    link->properties = arena_strndup(a, gap + 2, (size_t)(value.s + value.len - (gap + 2)));
    if (!link->name || !link->properties) return OE_NOMEM;
    link->commit_fence = link_config_commit_fence(value);

    struct properties fields;
    struct strbuf unused_error;
    strbuf_init(&unused_error, 256);
    int err = properties_parse(&fields, value.s, (size_t)(gap - value.s), "link", &unused_error);
    err = err ? OE_MALFORMED : link_from_fields(&fields, a, link);
    properties_free(&fields);
    strbuf_free(&unused_error);
    return err;
}

static void print_field(struct strbuf *to, const char *name, const char *value) {
    properties_write(to, name, value ? value : "");
}

void link_config_print(const struct link_config *link, struct strbuf *to) {
    char id[UUID_TEXT];
    strbuf_addf(to, "id=%s\nrevision=%d\nstate=%s\n", uuid_format(&link->id, id), link->revision,
                link_state_name(link->state));
    strbuf_addf(to, "created=%" PRId64 "\nsince=%" PRId64 "\n", link->created_ms, link->since_ms);
    strbuf_addf(to, "acls=%s\nthrottle=%" PRId64 "\n", link->acls ? "true" : "false", link->throttle);
    strbuf_addf(to, "fence=%s\n", uuid_format(&link->commit_fence, id));

    print_field(to, "source", link->source);
    print_field(to, "cluster", link->source_cluster_id);
    print_field(to, "brokers", link->brokers);
    print_field(to, "topics", link->topics);
    print_field(to, "groups", link->groups);
    if (link->torn && *link->torn) print_field(to, "torn", link->torn);

    strbuf_adds(to, "\n");
    if (link->properties) strbuf_adds(to, link->properties);
}

/* ---- a topic of a link ---- */

const char *mirror_state_name(enum mirror_state state) {
    return (unsigned)state < COUNT_OF(mirror_states) ? mirror_states[state] : "unknown";
}

static enum mirror_reason known_reason(enum mirror_reason reason) {
    return (unsigned)reason < COUNT_OF(reasons) ? reason : MIRROR_UNKNOWN_REASON;
}

const char *mirror_reason_name(enum mirror_reason reason) { return reasons[known_reason(reason)].name; }

const char *mirror_reason_text(enum mirror_reason reason) { return reasons[known_reason(reason)].text; }

bool mirror_reason_is_deletion(enum mirror_reason reason) {
    return reason == MIRROR_SOURCE_DELETED || reason == MIRROR_SOURCE_RECREATED;
}

static enum mirror_reason reason_named(struct kstr name) {
    for (int i = 0; i < COUNT_OF(reasons); i++)
        if (kstr_is(name, reasons[i].name)) return (enum mirror_reason)i;
    return MIRROR_UNKNOWN_REASON;
}

/* false: the value is not one that this field can have. */
static bool read_mirror_field(struct kstr name, struct kstr value, struct mirror_config *mirror) {
    if (kstr_is(name, "id")) return read_id(value, &mirror->link_id);
    if (kstr_is(name, "source")) return read_id(value, &mirror->source_topic_id);
    if (kstr_is(name, "revision")) return read_int32(value, &mirror->revision);
    if (kstr_is(name, "since")) return read_int64(value, &mirror->since_ms);
    if (kstr_is(name, "rewound")) return read_int64(value, &mirror->rewound_ms);
    if (kstr_is(name, "partition")) return read_int32(value, &mirror->partition);
    if (kstr_is(name, "offset")) return read_int64(value, &mirror->offset);
    if (kstr_is(name, "freeze")) return read_id(value, &mirror->freeze_id);

    if (kstr_is(name, "state")) {
        int state = index_of(value, mirror_states, COUNT_OF(mirror_states));
        if (state < 0) return false;
        mirror->state = (enum mirror_state)state;
    } else if (kstr_is(name, "reason")) {
        mirror->reason = reason_named(value);
    } else if (kstr_is(name, "shared")) {
        mirror->is_shared = !kstr_is(value, "false");
    } else if (kstr_is(name, "link") && value.len > 0) {
        if (link_name_problem(value)) return false;
        memcpy(mirror->link, value.s, (size_t)value.len);
        mirror->link[value.len] = 0;
    }
    return true;
}

struct mirror_config mirror_config_parse(const char *value) {
    struct mirror_config mirror = {.partition = -1, .offset = -1};
    if (!value) return mirror;

    bool understood = true;
    for (const char *field = value; *field;) {
        const char *end = field + strcspn(field, ",");
        const char *equals = memchr(field, '=', (size_t)(end - field));

        if (!equals || !read_mirror_field((struct kstr){field, (int32_t)(equals - field)},
                                          (struct kstr){equals + 1, (int32_t)(end - equals - 1)}, &mirror))
            understood = false;
        field = *end ? end + 1 : end;
    }

    if (!understood || mirror.state == MIRROR_NONE) {
        mirror.state = MIRROR_STOPPED;
        mirror.reason = MIRROR_UNKNOWN_REASON;
    }
    return mirror;
}

char *mirror_config_print(const struct mirror_config *mirror, char text[MIRROR_VALUE_MAX]) {
    char link_id[UUID_TEXT], source[UUID_TEXT], freeze[UUID_TEXT];
    int n = snprintf(text, MIRROR_VALUE_MAX, "state=%s,link=%s,id=%s,source=%s,revision=%d,since=%" PRId64,
                     mirror_state_name(mirror->state), mirror->link, uuid_format(&mirror->link_id, link_id),
                     uuid_format(&mirror->source_topic_id, source), mirror->revision, mirror->since_ms);

    if (mirror->rewound_ms)
        n += snprintf(text + n, MIRROR_VALUE_MAX - (size_t)n, ",rewound=%" PRId64, mirror->rewound_ms);
    if (mirror->state == MIRROR_READ_ONLY)
        n += snprintf(text + n, MIRROR_VALUE_MAX - (size_t)n, ",freeze=%s,shared=%s",
                      uuid_format(&mirror->freeze_id, freeze), mirror->is_shared ? "true" : "false");
    if (mirror->reason != MIRROR_REASON_NONE)
        snprintf(text + n, MIRROR_VALUE_MAX - (size_t)n, ",reason=%s,partition=%d,offset=%" PRId64,
                 mirror_reason_name(mirror->reason), mirror->partition, mirror->offset);
    return text;
}

char *mirror_refusal(const struct mirror_config *mirror, char text[MIRROR_REFUSAL_MAX]) {
    if (mirror->state == MIRROR_RESTORING)
        snprintf(text, MIRROR_REFUSAL_MAX,
                 "This topic is being restored from a backup, and is read-only until that has finished. If "
                 "the restore was interrupted, run it again or delete the topic.");
    else if (mirror->state == MIRROR_READ_ONLY)
        snprintf(text, MIRROR_REFUSAL_MAX,
                 "This topic is read-only because the link '%s' is being reversed. Write to the cluster at "
                 "the other end of the link. If `ottla link reverse` was interrupted, run it again there.",
                 mirror->link);
    else
        snprintf(text, MIRROR_REFUSAL_MAX,
                 "This topic is a read-only mirror of the link '%s'. Write to its source, or end the mirror "
                 "with `ottla link promote` or `ottla link failover`.",
                 mirror->link);
    return text;
}
