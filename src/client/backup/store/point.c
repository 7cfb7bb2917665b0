/* Objects and commits are arrays, not JSON objects: a large cluster has a million of them. An object's name
 * is never stored. It is built from checked parts, so a point cannot name a path of its own choice. */
#include "client/backup/store/point.h"

#include <math.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/charset.h"
#include "base/hex.h"
#include "base/json/value.h"
#include "base/sort.h"
#include "kafka/config/topic_name.h"

#define SEAL_BEGIN "{\"sha256\":\""

enum {
    FORMAT = 1,
    FORMAT_WITH_OFFLINE = 2, /* an older ottla would take those topics for deleted, and prune them */
    SHA256_TEXT = 2 * POINT_SHA256,
    SEAL_AT = sizeof SEAL_BEGIN - 1,
    SEALED_AT = SEAL_AT + SHA256_TEXT, /* where the bytes begin that the seal covers */
    BATCH_MIN = 61,
};

#define OFFSET_MAX (INT64_MAX / 2)

void point_init(struct point *point) {
    *point = (struct point){.cluster_id = ""};
    arena_init(&point->texts, SIZE_MAX / 2);
}

static void free_topic(struct point_topic *topic) {
    point_each (partition, &topic->partitions) {
        vec_free(&partition->objects);
        vec_free(&partition->markers);
    }
    vec_free(&topic->partitions);
    vec_free(&topic->configs);
}

void point_free(struct point *point) {
    point_each (topic, &point->topics) free_topic(topic);
    point_each (group, &point->groups) vec_free(&group->commits);
    point_each (quota, &point->quotas) vec_free(&quota->entity);

    vec_free(&point->topics);
    vec_free(&point->groups);
    vec_free(&point->acls);
    vec_free(&point->quotas);
    arena_free(&point->texts);
}

const char *point_keep(struct point *point, struct kstr text) {
    if (text.len <= 0) return text.len ? NULL : "";

    const char *copy = arena_strndup(&point->texts, text.s, (size_t)text.len);
    ASSERT(copy);
    return copy;
}

void point_remove_topic(struct point *point, int index) {
    struct point_topic *topic = &point->topics.at[index];
    point_each (group, &point->groups) {
        int kept = 0;
        point_each (commit, &group->commits) {
            if (strcmp(commit->topic, topic->name) != 0) group->commits.at[kept++] = *commit;
        }
        group->commits.n = kept;
    }

    free_topic(topic);
    point->topics.n--;
    memmove(topic, topic + 1, (size_t)(point->topics.n - index) * sizeof *topic);
}

struct point_topic *point_find_topic(const struct point *point, const char *name) {
    return sorted_find(point->topics.at, point->topics.n, name, name);
}

const struct point_group *point_find_group(const struct point *point, const char *name) {
    return sorted_find(point->groups.at, point->groups.n, name, name);
}

const char *point_topic_config(const struct point_topic *topic, const char *name) {
    point_each (config, &topic->configs) {
        if (!strcmp(config->name, name)) return config->value;
    }
    return NULL;
}

bool point_names_have(const struct point_names *names, const char *name) {
    return sorted_find_value(names->at, names->n, name) != NULL;
}

int64_t point_partition_bytes(const struct point_partition *partition) {
    int64_t bytes = 0;
    point_each (object, &partition->objects) bytes += object->size;
    return bytes;
}

struct point_totals point_totals(const struct point *point) {
    struct point_totals totals = {.topics = point->topics.n, .groups = point->groups.n};
    point_each (topic, &point->topics)
        point_each (partition, &topic->partitions) {
            totals.partitions++;
            totals.objects += partition->objects.n;
            totals.bytes += point_partition_bytes(partition);
            if (__builtin_add_overflow(totals.offsets, partition->end - partition->start, &totals.offsets))
                totals.offsets = INT64_MAX;
        }
    return totals;
}

char *point_object_name(const struct point_topic *topic, int32_t partition, const struct point_object *object,
                        char name[REMOTE_NAME_MAX]) {
    struct remote_segment segment = {.topic = topic->name,
                                     .topic_id = topic->id,
                                     .partition = partition,
                                     .id = object->id,
                                     .start_offset = object->base};
    char key[REMOTE_KEY_MAX];
    return remote_name(remote_key(&segment, key), REMOTE_LOG, name);
}

/* ---- printing ---- */

static const char hex_digits[] = "0123456789abcdef";

static char *format_sha256(const uint8_t *sha256, char text[SHA256_TEXT + 1]) {
    *hex_write(text, sha256, POINT_SHA256) = 0;
    return text;
}

static char *seal_of(const char *text, size_t len, char seal[SHA256_TEXT + 1]) {
    uint8_t sha256[POINT_SHA256];
    SHA256((const uint8_t *)text + SEALED_AT, len - SEALED_AT, sha256);
    return format_sha256(sha256, seal);
}

static void print_pairs(struct json *j, const char *key, const struct point_config *pairs, int n) {
    json_open_member(j, key, '{');
    for (int i = 0; i < n; i++) json_text(j, pairs[i].name, pairs[i].value);
    json_close(j, '}');
}

static void print_markers(struct json *j, const struct point_partition *partition) {
    json_open_member(j, "commit_markers", '[');
    point_each (marker, &partition->markers) {
        json_open(j, '[');
        json_int(j, NULL, marker->producer_id);
        json_int(j, NULL, marker->epoch);
        json_int(j, NULL, marker->coordinator_epoch);
        json_int(j, NULL, marker->time_ms);
        json_close(j, ']');
    }
    json_close(j, ']');
}

static void print_history(struct json *j, struct kbytes history) {
    struct strbuf *out = json_begin_value(j, "history");
    strbuf_adds(out, "\"");
    base64_add(out, history.p, (size_t)history.len);
    strbuf_adds(out, "\"");
}

static void print_partition(struct json *j, const struct point_partition *partition) {
    json_open(j, '{');
    json_int(j, "start", partition->start);
    json_int(j, "end", partition->end);
    json_int(j, "leader_epoch", partition->leader_epoch);
    json_int(j, "since_ms", partition->since_ms);
    if (partition->history_ms && partition->history_ms != partition->since_ms)
        json_int(j, "history_ms", partition->history_ms);
    json_int(j, "whole_bytes", partition->whole_bytes);
    if (partition->exact_from >= 0) json_int(j, "exact_from", partition->exact_from);
    if (partition->may_have_deleted_keys) json_bool(j, "may_have_deleted_keys", true);
    if (partition->markers.n) print_markers(j, partition);
    if (partition->history.bytes.len) print_history(j, partition->history.bytes);

    json_open_member(j, "last_batch", '[');
    json_int(j, NULL, partition->last.base);
    json_int(j, NULL, partition->last.epoch);
    json_int(j, NULL, partition->last.count);
    json_int(j, NULL, partition->last.crc);
    json_close(j, ']');

    json_open_member(j, "objects", '[');
    point_each (object, &partition->objects) {
        char id[UUID_TEXT], sha256[SHA256_TEXT + 1];
        json_open(j, '[');
        json_int(j, NULL, object->base);
        json_int(j, NULL, object->end);
        json_text(j, NULL, uuid_format(&object->id, id));
        json_int(j, NULL, object->size);
        json_text(j, NULL, format_sha256(object->sha256, sha256));
        json_close(j, ']');
    }
    json_close(j, ']');
    json_close(j, '}');
}

static void print_topic(struct json *j, const struct point_topic *topic) {
    char id[UUID_TEXT];
    json_open(j, '{');
    json_text(j, "name", topic->name);
    json_text(j, "id", uuid_format(&topic->id, id));
    print_pairs(j, "configs", topic->configs.at, topic->configs.n);

    json_open_member(j, "own_configs", '[');
    point_each (config, &topic->configs) {
        if (!config->is_default) json_text(j, NULL, config->name);
    }
    json_close(j, ']');

    json_open_member(j, "partitions", '[');
    point_each (partition, &topic->partitions) print_partition(j, partition);
    json_close(j, ']');
    json_close(j, '}');
}

static void print_group(struct json *j, const struct point_group *group) {
    json_open(j, '{');
    json_text(j, "name", group->name);
    json_open_member(j, "commits", '[');
    point_each (commit, &group->commits) {
        json_open(j, '[');
        json_text(j, NULL, commit->topic);
        json_int(j, NULL, commit->partition);
        json_int(j, NULL, commit->offset);
        json_int(j, NULL, commit->epoch);
        json_str(j, NULL, commit->metadata);
        json_close(j, ']');
    }
    json_close(j, ']');
    json_close(j, '}');
}

static void print_acl(struct json *j, const struct acl_rule *rule) {
    json_open(j, '{');
    json_text(j, "type", acl_resource_name(rule->type));
    json_text(j, "resource", rule->resource);
    json_text(j, "pattern", acl_pattern_name(rule->pattern));
    json_text(j, "principal", rule->principal);
    json_text(j, "host", rule->host);
    json_text(j, "operation", acl_operation_name(rule->operation));
    json_text(j, "permission", acl_permission_name(rule->permission));
    json_close(j, '}');
}

static void print_quota(struct json *j, const struct point_quota *quota) {
    json_open(j, '{');
    print_pairs(j, "entity", quota->entity.at, quota->entity.n);
    json_text(j, "key", quota->key);
    strbuf_addf(json_begin_value(j, "value"), "%.17g", quota->value);
    json_close(j, '}');
}

static void print_names(struct json *j, const char *key, const struct point_names *names) {
    if (!names->n) return;

    json_open_member(j, key, '[');
    point_each (name, names) json_text(j, NULL, *name);
    json_close(j, ']');
}

static void print_selection(struct json *j, const struct point_selection *selection) {
    json_open_member(j, "selection", '{');
    if (selection->topics) json_text(j, "topics", selection->topics);
    json_int(j, "without", selection->without);
    print_names(j, "offline", &selection->offline);
    json_close(j, '}');
}

void point_print(const struct point *point, struct strbuf *text) {
    char seal[SHA256_TEXT + 1];
    strbuf_reset(text);
    struct json j = {*text};
    json_open(&j, '{');
    json_text(&j, "sha256", format_sha256((uint8_t[POINT_SHA256]){0}, seal));
    json_int(&j, "format", point->selection.offline.n ? FORMAT_WITH_OFFLINE : FORMAT);
    json_int(&j, "time_ms", point->time_ms);
    if (point->is_witnessed) json_int(&j, "taken_ms", point->taken_ms);
    json_text(&j, "cluster_id", point->cluster_id);
    if (point->is_atomic) json_bool(&j, "atomic", true);
    if (point->selection.is_known) print_selection(&j, &point->selection);
    print_names(&j, "marked", &point->marked);
    if (point->is_accepted_smaller) json_bool(&j, "accepted_smaller", true);

    json_open_member(&j, "topics", '[');
    point_each (topic, &point->topics) print_topic(&j, topic);
    json_close(&j, ']');
    json_open_member(&j, "groups", '[');
    point_each (group, &point->groups) print_group(&j, group);
    json_close(&j, ']');
    json_open_member(&j, "acls", '[');
    point_each (rule, &point->acls) print_acl(&j, rule);
    json_close(&j, ']');
    json_open_member(&j, "quotas", '[');
    point_each (quota, &point->quotas) print_quota(&j, quota);
    json_close(&j, ']');
    if (point->services) json_raw(&j, "services", point->services);
    json_close(&j, '}');

    *text = j.out;
    strbuf_adds(text, "\n");
    if (strbuf_ok(text)) memcpy(text->s + SEAL_AT, seal_of(text->s, text->len, seal), SHA256_TEXT);
}

/* ---- parsing ---- */

/* The first problem sticks, and what is read after it is harmless. */
struct parser {
    struct point *point;
    const char *problem;
};

static void require(struct parser *parser, bool holds, const char *problem) {
    if (!holds && !parser->problem) parser->problem = problem;
}

static int64_t read_number(struct parser *parser, const struct jvalue *value, int64_t min, int64_t max) {
    int64_t number = min;
    require(parser, jvalue_integer(value, min, max, &number), "a number is missing or out of range");
    return number;
}

/* May a request carry it? JSON can also spell half a surrogate pair, which is not UTF-8. */
static bool is_kafka_string(struct kstr text) {
    return text.len >= 0 && text.len <= INT16_MAX && charset_is_utf8(text.s, (size_t)text.len);
}

static const char *read_text(struct parser *parser, const struct jvalue *value) {
    struct kstr text = jvalue_kstr(value);
    bool is_valid = is_kafka_string(text) && !memchr(text.s, 0, (size_t)text.len);
    require(parser, is_valid, "a text is missing, malformed or too long");
    return is_valid ? point_keep(parser->point, text) : "";
}

static struct uuid read_id(struct parser *parser, const struct jvalue *value) {
    struct kstr text = jvalue_kstr(value);
    char copy[UUID_TEXT] = "";
    struct uuid id = {0};
    if (text.len == UUID_TEXT - 1) memcpy(copy, text.s, UUID_TEXT - 1);
    require(parser, !uuid_parse(copy, &id), "an id cannot be read");
    return id;
}

static void read_sha256(struct parser *parser, const struct jvalue *value, uint8_t *sha256) {
    struct kstr text = jvalue_kstr(value);
    require(parser, text.len == SHA256_TEXT, "a checksum cannot be read");
    for (int i = 0; i < SHA256_TEXT && !parser->problem; i++) {
        const char *digit = text.s[i] ? strchr(hex_digits, text.s[i]) : NULL;
        require(parser, digit, "a checksum cannot be read");
        if (digit) sha256[i / 2] = (uint8_t)(sha256[i / 2] << 4 | (digit - hex_digits));
    }
}

static int8_t read_code(struct parser *parser, const struct jvalue *value, const char *(*name_of)(int)) {
    for (int code = ACL_ANY + 1; code < ACL_OPERATIONS; code++)
        if (kstr_is(jvalue_kstr(value), name_of(code))) return (int8_t)code;
    require(parser, false, "an ACL cannot be read");
    return ACL_UNKNOWN;
}

static const struct jvalue *read_member(struct parser *parser, const struct jvalue *object, const char *name,
                                        enum jkind kind) {
    const struct jvalue *member = jvalue_get(object, name);
    require(parser, jvalue_is(member, kind), "a list is missing");
    return parser->problem ? NULL : member;
}

/* A loop over the items of the array `name`, until there is a problem. */
#define each_item(item, parser, object, name)                                                                \
    for (const struct jvalue *item##_all = read_member(parser, object, name, J_ARRAY),                       \
                             *item = jvalue_item(item##_all, 0);                                             \
         item && !(parser)->problem; item = jvalue_item(item##_all, (size_t)(item - item##_all->items) + 1))

static struct txn_marker read_marker(struct parser *parser, const struct jvalue *value) {
    return (struct txn_marker){
        .producer_id = read_number(parser, jvalue_item(value, 0), 0, INT64_MAX),
        .epoch = (int16_t)read_number(parser, jvalue_item(value, 1), INT16_MIN, INT16_MAX),
        .coordinator_epoch = (int32_t)read_number(parser, jvalue_item(value, 2), INT32_MIN, INT32_MAX),
        .time_ms = read_number(parser, jvalue_item(value, 3), -1, TXN_TIME_MAX),
    };
}

static void read_history(struct parser *parser, const struct jvalue *value, struct log_history *history) {
    struct kstr text = jvalue_kstr(value);
    struct strbuf decoded;
    strbuf_init(&decoded, POINT_TEXT_MAX);

    bool is_valid = text.len > 0 && !base64_decode(text.s, (size_t)text.len, &decoded) && strbuf_ok(&decoded);
    if (is_valid) {
        uint8_t *bytes = arena_alloc(&parser->point->texts, decoded.len);
        ASSERT(bytes);
        is_valid = log_history_parse(
            history, (struct kbytes){memcpy(bytes, decoded.s, decoded.len), (int32_t)decoded.len});
    }
    require(parser, is_valid, "a partition's history cannot be read");
    strbuf_free(&decoded);
}

static struct point_partition read_partition(struct parser *parser, const struct jvalue *value) {
    struct point_partition partition = {0};
    partition.start = read_number(parser, jvalue_get(value, "start"), 0, OFFSET_MAX);
    partition.end = read_number(parser, jvalue_get(value, "end"), partition.start, OFFSET_MAX);
    partition.leader_epoch = (int32_t)read_number(parser, jvalue_get(value, "leader_epoch"), -1, INT32_MAX);
    partition.since_ms = read_number(parser, jvalue_get(value, "since_ms"), 0, INT64_MAX);
    partition.whole_bytes = read_number(parser, jvalue_get(value, "whole_bytes"), 0, INT64_MAX);

    const struct jvalue *history = jvalue_get(value, "history_ms"),
                        *exact_from = jvalue_get(value, "exact_from");
    partition.history_ms = history ? read_number(parser, history, 0, INT64_MAX) : partition.since_ms;
    partition.exact_from = exact_from ? read_number(parser, exact_from, 0, OFFSET_MAX) : -1;
    partition.may_have_deleted_keys = jvalue_is(jvalue_get(value, "may_have_deleted_keys"), J_TRUE);

    const struct jvalue *last = jvalue_get(value, "last_batch");
    partition.last.base = read_number(parser, jvalue_item(last, 0), -1, OFFSET_MAX);
    partition.last.epoch = (int32_t)read_number(parser, jvalue_item(last, 1), -1, partition.leader_epoch);
    partition.last.count = (int32_t)read_number(parser, jvalue_item(last, 2), 0, INT32_MAX);
    partition.last.crc = (uint32_t)read_number(parser, jvalue_item(last, 3), 0, UINT32_MAX);

    if (jvalue_get(value, "history")) read_history(parser, jvalue_get(value, "history"), &partition.history);
    if (jvalue_get(value, "commit_markers")) {
        each_item(item, parser, value, "commit_markers")
            vec_push(&partition.markers, read_marker(parser, item));
    }

    int64_t end = 0;
    each_item(item, parser, value, "objects") {
        struct point_object object = {0};
        object.base = read_number(parser, jvalue_item(item, 0), end, OFFSET_MAX);
        object.end = end = read_number(parser, jvalue_item(item, 1), object.base + 1, partition.end);
        object.id = read_id(parser, jvalue_item(item, 2));
        object.size = read_number(parser, jvalue_item(item, 3), BATCH_MIN, POINT_OBJECT_MAX);
        read_sha256(parser, jvalue_item(item, 4), object.sha256);
        require(parser, object.end > partition.start, "an object lies before its partition's start");
        vec_push(&partition.objects, object);
    }

    bool is_covered = partition.start == partition.end || end == partition.end;
    require(parser, is_covered, "a partition's objects do not reach its end");
    return partition;
}

static struct point_topic read_topic(struct parser *parser, const struct jvalue *value) {
    struct point_topic topic = {0};
    topic.name = read_text(parser, jvalue_get(value, "name"));
    topic.id = read_id(parser, jvalue_get(value, "id"));
    require(parser, topic_name_valid(topic.name, strlen(topic.name)) && strncmp(topic.name, "__", 2) != 0,
            "a topic has an illegal name");

    const struct jvalue *configs = read_member(parser, value, "configs", J_OBJECT);
    const struct jvalue *own = jvalue_get(value, "own_configs");
    for (uint32_t i = 0; configs && i < configs->len; i++) {
        const struct jmember *member = jvalue_member_at(configs, i);
        struct point_config config = {read_text(parser, &member->name), read_text(parser, &member->value),
                                      .is_default = jvalue_is(own, J_ARRAY)};
        for (uint32_t k = 0; config.is_default && k < own->len; k++)
            config.is_default = !kstr_is(jvalue_kstr(jvalue_item(own, k)), config.name);
        vec_push(&topic.configs, config);
    }

    each_item(item, parser, value, "partitions") vec_push(&topic.partitions, read_partition(parser, item));
    require(parser, topic.partitions.n > 0, "a topic has no partition");
    return topic;
}

static struct point_group read_group(struct parser *parser, const struct jvalue *value) {
    struct point_group group = {.name = read_text(parser, jvalue_get(value, "name"))};
    each_item(item, parser, value, "commits") {
        const char *name = read_text(parser, jvalue_item(item, 0));
        const struct point_topic *topic = point_find_topic(parser->point, name);
        struct kstr metadata = jvalue_kstr(jvalue_item(item, 4));
        require(parser, topic && (metadata.len < 0 || is_kafka_string(metadata)), "a commit cannot be read");
        if (!topic) break;

        struct point_commit commit = {.topic = topic->name};
        commit.partition = (int32_t)read_number(parser, jvalue_item(item, 1), 0, topic->partitions.n - 1);
        commit.offset = read_number(parser, jvalue_item(item, 2), 0, INT64_MAX);
        commit.epoch = (int32_t)read_number(parser, jvalue_item(item, 3), INT32_MIN, INT32_MAX);
        commit.metadata = (struct kstr){point_keep(parser->point, metadata), metadata.len};
        vec_push(&group.commits, commit);
    }
    return group;
}

static struct acl_rule read_acl(struct parser *parser, const struct jvalue *value) {
    return (struct acl_rule){
        .type = read_code(parser, jvalue_get(value, "type"), acl_resource_name),
        .resource = read_text(parser, jvalue_get(value, "resource")),
        .pattern = read_code(parser, jvalue_get(value, "pattern"), acl_pattern_name),
        .principal = read_text(parser, jvalue_get(value, "principal")),
        .host = read_text(parser, jvalue_get(value, "host")),
        .operation = read_code(parser, jvalue_get(value, "operation"), acl_operation_name),
        .permission = read_code(parser, jvalue_get(value, "permission"), acl_permission_name),
    };
}

static struct point_quota read_quota(struct parser *parser, const struct jvalue *value) {
    struct point_quota quota = {.key = read_text(parser, jvalue_get(value, "key"))};
    const struct jvalue *number = jvalue_get(value, "value");
    bool is_number = jvalue_is(number, J_NUMBER);
    if (is_number)
        quota.value =
            strtod(point_keep(parser->point, (struct kstr){number->text, (int32_t)number->len}), NULL);
    require(parser, is_number && isfinite(quota.value), "a quota cannot be read");

    const struct jvalue *entity = read_member(parser, value, "entity", J_OBJECT);
    for (uint32_t i = 0; entity && i < entity->len; i++) {
        const struct jmember *member = jvalue_member_at(entity, i);
        const char *name = member->value.kind == J_NULL ? NULL : read_text(parser, &member->value);
        vec_push(&quota.entity, (struct point_config){read_text(parser, &member->name), name});
    }
    return quota;
}

static struct point_names read_names(struct parser *parser, const struct jvalue *object, const char *key) {
    struct point_names names = {0};
    const struct jvalue *all = jvalue_get(object, key);
    if (!all || !read_member(parser, object, key, J_ARRAY)) return names;

    names.at = arena_calloc(&parser->point->texts, (size_t)all->len + 1, sizeof *names.at);
    ASSERT(names.at);
    each_item(item, parser, object, key) {
        const char *name = read_text(parser, item);
        require(parser, topic_name_valid(name, strlen(name)), "a topic has an illegal name");
        require(parser, !names.n || strcmp(names.at[names.n - 1], name) < 0, "its topics are not in order");
        names.at[names.n++] = name;
    }
    return names;
}

static struct point_selection read_selection(struct parser *parser, const struct jvalue *value) {
    if (!value) return (struct point_selection){.is_known = false};

    const struct jvalue *topics = jvalue_get(value, "topics");
    return (struct point_selection){
        .is_known = true,
        .topics = topics ? read_text(parser, topics) : NULL,
        .without = (unsigned)read_number(parser, jvalue_get(value, "without"), 0, INT32_MAX),
        .offline = read_names(parser, value, "offline"),
    };
}

static const char *read_services(struct parser *parser, const struct jvalue *value) {
    if (!value) return NULL;

    struct strbuf text;
    strbuf_init(&text, POINT_TEXT_MAX);
    jvalue_print(value, JPRINT_AS_WRITTEN, &text);
    require(parser, jvalue_is(value, J_ARRAY) && strbuf_ok(&text), "its services cannot be read");

    const char *kept = point_keep(parser->point, kstr_of(strbuf_str(&text)));
    strbuf_free(&text);
    return kept;
}

static void read_point(struct parser *parser, const struct jvalue *root) {
    struct point *point = parser->point;
    int64_t format = read_number(parser, jvalue_get(root, "format"), FORMAT, INT64_MAX);
    point->is_too_new = format > FORMAT_WITH_OFFLINE;
    require(parser, !point->is_too_new, "it was written by a later version of ottla");
    point->time_ms = read_number(parser, jvalue_get(root, "time_ms"), 0, INT64_MAX);
    const struct jvalue *taken = jvalue_get(root, "taken_ms");
    point->is_witnessed = taken != NULL;
    point->taken_ms = taken ? read_number(parser, taken, 0, point->time_ms) : point->time_ms;
    point->cluster_id = read_text(parser, jvalue_get(root, "cluster_id"));
    point->is_atomic = jvalue_is(jvalue_get(root, "atomic"), J_TRUE);
    point->selection = read_selection(parser, jvalue_get(root, "selection"));
    point->marked = read_names(parser, root, "marked");
    point->is_accepted_smaller = jvalue_is(jvalue_get(root, "accepted_smaller"), J_TRUE);

    const char *previous = "";
    each_item(item, parser, root, "topics") {
        struct point_topic topic = read_topic(parser, item);
        require(parser, strcmp(previous, topic.name) < 0, "its topics are not in order");
        previous = topic.name;
        vec_push(&point->topics, topic);
    }

    each_item(item, parser, root, "groups") vec_push(&point->groups, read_group(parser, item));
    sort_by(point->groups.at, point->groups.n, name);
    each_item(item, parser, root, "acls") vec_push(&point->acls, read_acl(parser, item));
    each_item(item, parser, root, "quotas") vec_push(&point->quotas, read_quota(parser, item));
    point->services = read_services(parser, jvalue_get(root, "services"));
}

const char *point_parse(const char *text, size_t len, struct point *point) {
    char seal[SHA256_TEXT + 1];
    if (len <= SEALED_AT || memcmp(text, SEAL_BEGIN, SEAL_AT) != 0) return "it is not the text of a point";
    if (memcmp(text + SEAL_AT, seal_of(text, len, seal), SHA256_TEXT) != 0) return "its SHA-256 is wrong";

    struct parser parser = {point};
    struct arena tree;
    struct jvalue root;
    arena_init(&tree, 32 * len + (1 << 20));
    if (jvalue_parse_with(text, len, (struct jvalue_rules){.unique_names = true}, &tree, &root, NULL))
        parser.problem = "it is not JSON";
    else
        read_point(&parser, &root);

    arena_free(&tree);
    return parser.problem;
}
