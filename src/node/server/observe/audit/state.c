/* One function for each topic reads the format that its service writes. Values may hold passwords, so only
 * the members that are named here are shown.
 *
 * Some records look the same for different changes, such as a new connector and a changed one. Our services
 * then put the verb into the record's note. It only chooses among the actions of that key, so a writer who
 * lies about it hides nothing. */
#include "node/server/observe/audit/state.h"

#include <stdio.h>

#include "base/json/value.h"
#include "base/prefix.h"
#include "base/split.h"
#include "base/time/date.h"
#include "client/state/table.h"
#include "kafka/record/record.h"
#include "kafka/wire/origin.h"
#include "node/cluster/image/image.h"

enum {
    PLAIN_MAX = 8 << 20,   /* bytes of a batch after decompression; a larger one is not described */
    MEMORY_MAX = 64 << 20, /* for the trees of one record */
};

struct reading {
    struct changes *changes;
    const struct image *image;
    bool is_routine; /* a service writes, and not for a visitor */
    struct arena arena;

    struct record record;
    struct kstr key, value; /* value null: a tombstone */
};

enum finding { FOUND_NOTHING, FOUND_OTHER, FOUND_CHANGE, FOUND_UNREADABLE };

/* ---- a record's parts ---- */

/* NULL: it is no JSON. */
static const struct jvalue *parse_json(struct reading *r, struct kstr text) {
    struct jvalue *tree = text.len > 0 ? arena_alloc(&r->arena, sizeof *tree) : NULL;
    return tree && !jvalue_parse(text.s, (size_t)text.len, &r->arena, tree, NULL) ? tree : NULL;
}

static struct kstr member_text(const struct jvalue *object, const char *name) {
    return jvalue_kstr(jvalue_get(object, name));
}

static struct kstr note_member(struct reading *r, const char *name) {
    const uint8_t *at = r->record.headers, *end = at + r->record.headers_len;
    struct record_header header;

    for (int32_t left = r->record.header_count; record_next_header(&at, end, &left, &header);)
        if (kstr_is((struct kstr){header.key, header.key_len}, STATE_NOTE_HEADER))
            return member_text(parse_json(r, (struct kstr){header.value, header.value_len}), name);
    return KSTR_NULL;
}

/* Adds "name=value" if the member is a text or a number. */
static void show_member(struct reading *r, const struct jvalue *object, const char *name) {
    const struct jvalue *member = jvalue_get(object, name);
    if (!jvalue_is(member, J_STRING) && !jvalue_is(member, J_NUMBER)) return;

    struct kstr text = {member->text, (int32_t)member->len};
    if (text.len) changes_detail(r->changes, "%s=%.*s%s", name, AUDIT_SHOWN(text));
}

static void show_time(struct reading *r, const char *name, const struct jvalue *member) {
    char date[DATE_TEXT];
    int64_t ms;
    if (jvalue_integer(member, 1, INT64_C(1) << 47, &ms))
        changes_detail(r->changes, "%s=%s", name, date_utc(ms, date));
}

/* ---- the registry: data/subjects/records.h ---- */

static void add_version(struct reading *r, struct kstr subject, const struct jvalue *key) {
    const struct jvalue *value = parse_json(r, r->value);
    bool is_deletion = r->value.len < 0 || jvalue_is(jvalue_get(value, "deleted"), J_TRUE);

    changes_add(r->changes, is_deletion ? "schema.delete" : "schema.register", subject);
    show_member(r, key, "version");
    show_member(r, value, "id");
    if (r->value.len < 0) changes_detail(r->changes, "permanently");
}

static void add_setting(struct reading *r, const char *action, struct kstr subject, const char *member) {
    changes_add(r->changes, action, subject.len > 0 ? subject : KSTR("<default>"));
    show_member(r, parse_json(r, r->value), member);
    if (r->value.len < 0) changes_detail(r->changes, "removed");
}

static enum finding add_schemas(struct reading *r) {
    const struct jvalue *key = parse_json(r, r->key);
    if (!key) return FOUND_UNREADABLE;

    struct kstr type = member_text(key, "keytype"), subject = member_text(key, "subject");
    bool is_tombstone = r->value.len < 0;

    if (kstr_is(type, "SCHEMA")) {
        add_version(r, subject, key);
    } else if (!is_tombstone && (kstr_is(type, "DELETE_SUBJECT") || kstr_is(type, "CLEAR_SUBJECT"))) {
        changes_add(r->changes, "schema.delete", subject);
        changes_detail(r->changes, "%s", kstr_is(type, "CLEAR_SUBJECT") ? "permanently" : "all versions");
    } else if (kstr_is(type, "CONFIG")) {
        add_setting(r, "schema.config", subject, "compatibilityLevel");
    } else if (kstr_is(type, "MODE")) {
        add_setting(r, "schema.mode", subject, "mode");
    } else if (kstr_is(type, "CONTEXT")) {
        changes_add(r->changes, is_tombstone ? "context.delete" : "context.create",
                    member_text(key, "context"));
    } else if (kstr_is(type, "ASSOC")) {
        changes_add(r->changes, is_tombstone ? "schema.dissociate" : "schema.associate", subject);
        show_member(r, key, "resourceName");
    } else {
        /* Registries write such a NOOP to find the topic's end. */
        bool is_empty = kstr_is(type, "NOOP") && is_tombstone && !jvalue_get(key, "context");
        return is_empty ? FOUND_NOTHING : FOUND_OTHER;
    }
    return FOUND_CHANGE;
}

/* ---- connectors: services/connect/store ---- */

static void add_connector(struct reading *r, struct kstr name) {
    static const char *const harmless[] = {"connector.class", "topics", "topics.regex", "topic", "tasks.max"};
    if (r->value.len < 0) {
        changes_add(r->changes, "connector.delete", name);
        return;
    }

    bool is_new = kstr_is(note_member(r, STATE_NOTE_VERB), "create");
    changes_add(r->changes, is_new ? "connector.create" : "connector.config", name);

    const struct jvalue *properties = jvalue_get(parse_json(r, r->value), "properties");
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++) show_member(r, properties, harmless[i]);
}

static const char *target_action(struct reading *r) {
    const struct jvalue *value = parse_json(r, r->value);
    struct kstr state = member_text(value, jvalue_get(value, "state.v2") ? "state.v2" : "state");

    if (kstr_is(state, "PAUSED")) return "connector.pause";
    return kstr_is(state, "STOPPED") ? "connector.stop" : "connector.resume";
}

static enum finding add_connect_configs(struct reading *r) {
    if (kstr_begins_with(r->key, "connector-"))
        add_connector(r, kstr_after(r->key, "connector-"));
    else if (kstr_begins_with(r->key, "target-state-") && r->value.len >= 0)
        changes_add(r->changes, target_action(r), kstr_after(r->key, "target-state-"));
    else if (kstr_begins_with(r->key, "restart-connector-") && r->value.len >= 0)
        changes_add(r->changes, "connector.restart", kstr_after(r->key, "restart-connector-"));
    else
        return FOUND_OTHER;
    return FOUND_CHANGE;
}

/* A source's partition may be a URL with a password, so it is not shown. */
static enum finding add_connect_offsets(struct reading *r) {
    struct kstr name = jvalue_kstr(jvalue_item(parse_json(r, r->key), 0));
    if (name.len < 0) return FOUND_UNREADABLE;

    changes_add(r->changes, r->value.len < 0 ? "connector.offsets.delete" : "connector.offsets.set", name);
    return FOUND_CHANGE;
}

/* status-topic-TOPIC:connector-NAME. A topic's name has no colon. */
static enum finding add_connect_statuses(struct reading *r) {
    struct kstr rest = kstr_after(r->key, "status-topic-");
    const char *colon = rest.len > 0 ? memchr(rest.s, ':', (size_t)rest.len) : NULL;
    if (!colon || r->value.len >= 0) return FOUND_OTHER;

    struct kstr topic = {rest.s, (int32_t)(colon - rest.s)};
    struct kstr name = kstr_after((struct kstr){colon, rest.len - topic.len}, ":connector-");
    changes_add(r->changes, "connector.topics.reset", name);
    changes_detail(r->changes, "%.*s%s", AUDIT_SHOWN(topic));
    return FOUND_CHANGE;
}

/* The keys of the three topics differ, so it need not be known which one this is. Tasks store their offsets
 * all the time. */
static enum finding add_connect(struct reading *r) {
    if (kstr_begins_with(r->key, "[")) return r->is_routine ? FOUND_OTHER : add_connect_offsets(r);
    if (kstr_begins_with(r->key, "status-")) return r->is_routine ? FOUND_OTHER : add_connect_statuses(r);
    return add_connect_configs(r);
}

/* ---- continuous queries: services/sql/stored/queries.h ---- */

static const char *query_action(struct reading *r) {
    static const char *const actions[] = {"query.create", "query.pause", "query.resume"};
    if (r->value.len < 0) return "query.drop";

    struct kstr verb = note_member(r, STATE_NOTE_VERB);
    for (size_t i = 0; i < sizeof actions / sizeof *actions; i++)
        if (kstr_is(verb, actions[i] + strlen("query."))) return actions[i];
    return "query.replace";
}

/* The query's text may quote records, so it is not shown. A tombstone has the name only in its note. */
static enum finding add_queries(struct reading *r) {
    struct kstr id = kstr_after(r->key, "query/");
    if (id.len < 0) return FOUND_OTHER;

    const struct jvalue *value = parse_json(r, r->value), *body = parse_json(r, member_text(value, "body"));
    struct kstr name = r->value.len < 0 ? note_member(r, "name") : member_text(body, "name");
    changes_add(r->changes, query_action(r), name.len > 0 ? name : id);

    show_member(r, body, "owner");
    show_member(r, body, "source");
    show_member(r, body, "target");
    changes_detail(r->changes, "id=%.*s%s", AUDIT_SHOWN(id));
    if (jvalue_is(jvalue_get(value, "paused"), J_TRUE)) changes_detail(r->changes, "paused");
    return FOUND_CHANGE;
}

/* ---- views and declared columns: services/sql/stored/objects.h ---- */

/* A view's text may quote records, so it is not shown. */
static enum finding add_catalog(struct reading *r) {
    if (r->key.len <= 0) return FOUND_OTHER;

    changes_add(r->changes, r->value.len < 0 ? "catalog.drop" : "catalog.define", r->key);
    show_member(r, parse_json(r, r->value), "owner");
    return FOUND_CHANGE;
}

/* ---- alerts: services/alerts/book.h ---- */

static void add_silence(struct reading *r, struct kstr id) {
    const struct jvalue *value = parse_json(r, r->value), *labels = jvalue_get(value, "labels");
    changes_add(r->changes, r->value.len < 0 ? "alert.unsilence" : "alert.silence", id);
    show_member(r, value, "rule");

    const struct jmember *label;
    for (size_t i = 0; (label = jvalue_member_at(labels, i)); i++) {
        struct kstr name = jvalue_kstr(&label->name), text = jvalue_kstr(&label->value);
        changes_detail(r->changes, "%.*s%s=%.*s%s", AUDIT_SHOWN(name), AUDIT_SHOWN(text));
    }
    show_time(r, "until", jvalue_get(value, "until"));
    show_member(r, value, "reason");
}

static void add_rule(struct reading *r, struct kstr rule_and_setting) {
    struct kstr setting = rule_and_setting, rule = kstr_take_until(&setting, '/');
    changes_add(r->changes, "alert.rule", rule);
    changes_detail(r->changes, "%.*s%s%s%.*s%s", AUDIT_SHOWN(setting), r->value.len < 0 ? " removed" : "=",
                   AUDIT_SHOWN(r->value));
}

static enum finding add_alerts(struct reading *r) {
    if (kstr_begins_with(r->key, "silence/"))
        add_silence(r, kstr_after(r->key, "silence/"));
    else if (kstr_begins_with(r->key, "rule/"))
        add_rule(r, kstr_after(r->key, "rule/"));
    else if (kstr_is(r->key, "test"))
        changes_add(r->changes, "alert.test", KSTR(""));
    else
        return FOUND_OTHER;
    return FOUND_CHANGE;
}

/* ---- backups and replays: client/backup/reports.h, services/console/api/replayed.h ---- */

static enum finding add_backups(struct reading *r) {
    const struct jvalue *value = parse_json(r, r->value), *time = jvalue_get(value, "time_ms");
    struct kstr url = r->key;

    /* Whatever its key is, readers take a record with a time for a backup. */
    if (value && !time && kstr_skip(&url, PRUNE_REPORT_PREFIX)) {
        changes_add(r->changes, "backup.prune", changes_hide_login(url));
        show_member(r, value, "points");
    } else if (value && !time && kstr_skip(&url, DRILL_REPORT_PREFIX)) {
        changes_add(r->changes, "backup.drill", changes_hide_login(url));
        show_time(r, "time", jvalue_get(value, "point_ms"));
        if (jvalue_get(value, "error")) changes_detail(r->changes, "failed");
    } else {
        changes_add(r->changes, r->value.len < 0 ? "backup.forget" : "backup.create",
                    changes_hide_login(url));
        show_time(r, "time", time);
    }
    return FOUND_CHANGE;
}

static const struct topic *find_topic(const struct reading *r, struct kstr id_text) {
    char text[UUID_TEXT];
    struct uuid id;
    if (id_text.len != UUID_TEXT - 1) return NULL;

    snprintf(text, sizeof text, "%.*s", UUID_TEXT - 1, id_text.s);
    return uuid_parse(text, &id) ? NULL : image_topic_by_id(r->image, &id);
}

/* TOPIC_ID/PARTITION/…; the value is a time, and then ranges of offsets. Tombstones only tidy up. */
static enum finding add_replays(struct reading *r) {
    struct kstr rest = r->key, id = kstr_take_until(&rest, '/'), partition = kstr_take_until(&rest, '/');
    const struct topic *topic = find_topic(r, id);
    const char *blank = r->value.len > 0 ? memchr(r->value.s, ' ', (size_t)r->value.len) : NULL;
    if (!topic || !blank) return FOUND_OTHER;

    struct kstr offsets = {blank + 1, (int32_t)(r->value.s + r->value.len - blank - 1)};
    changes_add(r->changes, "records.replay", kstr_of(topic->name));
    changes_detail(r->changes, "partition %.*s%s: offsets %.*s%s", AUDIT_SHOWN(partition),
                   AUDIT_SHOWN(offsets));
    return FOUND_CHANGE;
}

/* ---- all topics ---- */

/* What applications may write often goes to the file of the offsets, where it pushes out nothing rare. */
static const struct format {
    enum finding (*add)(struct reading *r);
    enum audit_file file;
} formats[STATE_TOPICS + 1] = {
    [STATE_SCHEMAS] = {add_schemas, AUDIT_OFFSETS},  [STATE_CONNECT_CONFIGS] = {add_connect, AUDIT_METADATA},
    [STATE_QUERIES] = {add_queries, AUDIT_METADATA}, [STATE_ALERTS] = {add_alerts, AUDIT_METADATA},
    [STATE_BACKUPS] = {add_backups, AUDIT_OFFSETS},  [STATE_REPLAYS] = {add_replays, AUDIT_OFFSETS},
    [STATE_SERVICES] = {NULL, AUDIT_OFFSETS},        [STATE_CATALOG] = {add_catalog, AUDIT_METADATA},
    [STATE_TOPICS] = {NULL, AUDIT_OFFSETS},
};

enum audit_file state_write_file(const struct state_write *write) { return formats[write->id].file; }

static struct kstr text_of(const uint8_t *bytes, int32_t len) {
    return len < 0 ? KSTR_NULL : (struct kstr){(const char *)bytes, len};
}

/* Returns the highest finding of its records. */
static enum finding add_records(struct reading *r, const struct format *format, struct record_iter *records) {
    enum finding highest = FOUND_NOTHING;
    int got;

    while ((got = record_iter_next(records, &r->record)) > 0) {
        r->key = text_of(r->record.key, r->record.key_len);
        r->value = text_of(r->record.value, r->record.value_len);
        enum finding found = format->add(r);
        if (found > highest) highest = found;
        arena_reset(&r->arena);
    }
    return got < 0 ? FOUND_UNREADABLE : highest;
}

static enum finding add_batch(struct reading *r, const struct state_write *write, struct codec *codec) {
    const struct format *format = &formats[write->id];
    if (!format->add) return FOUND_OTHER;
    if (batch_check(write->batch, write->len)) return FOUND_UNREADABLE;

    struct record_iter records;
    arena_init(&r->arena, MEMORY_MAX);
    int err = record_iter_start(&records, codec, write->batch, write->len, PLAIN_MAX);
    enum finding found = err ? FOUND_UNREADABLE : add_records(r, format, &records);
    record_iter_end(&records);
    arena_free(&r->arena);
    return found;
}

enum state_rest changes_add_state(struct changes *c, const struct state_write *write,
                                  const struct image *image, struct codec *codec) {
    enum origin_kind kind = origin_kind_of(write->client_id);
    bool is_of_service = kind == ORIGIN_SERVICE || kind == ORIGIN_BROKER;
    struct reading r = {.changes = c, .image = image};
    r.is_routine = is_of_service && !origin_parse(write->client_id).has_visitor;

    switch (add_batch(&r, write, codec)) {
    case FOUND_OTHER: return is_of_service ? STATE_REST_ROUTINE : STATE_REST_OTHER;
    case FOUND_UNREADABLE: return STATE_REST_UNREADABLE;
    default: return STATE_REST_NONE;
    }
}
