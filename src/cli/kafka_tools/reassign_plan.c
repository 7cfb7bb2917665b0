/* Reads and writes the JSON files of kafka-reassign-partitions. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/input.h"
#include "cli/kafka_tools/reassign.h"
#include "cli/output.h"

enum { FILE_MAX_BYTES = 64 << 20, TEXT_MAX = 64 << 20 };

/* ---- reading ---- */

bool plan_file(struct tool_run *r, const char *option, const char *name, json_t **root, json_t **list) {
    const char *path = tool_get(r, option);
    uint8_t *bytes = NULL;
    size_t n = 0;
    json_error_t error;
    if (input_read_text(path, FILE_MAX_BYTES, &bytes, &n))
        return tool_fail(r, "Unable to read file %s", path);
    *root = json_loadb((char *)bytes, n, 0, &error);
    free(bytes);
    if (!*root) return tool_fail(r, "The input string is not a valid JSON");
    json_t *version = json_object_get(*root, "version");
    if (version && json_integer_value(version) != 1)
        return tool_fail(r, "Not supported version field value %lld", (long long)json_integer_value(version));
    *list = json_object_get(*root, name);
    return true;
}

static struct kstr copy_text(struct tool_run *r, json_t *v) {
    const char *text = arena_strndup(&r->admin.arena, json_string_value(v), json_string_length(v));
    return kstr_of(text ? text : "");
}

static bool parse_dirs(struct tool_run *r, json_t *dirs, struct plan_part *p) {
    size_t n = json_array_size(dirs);
    if (n != (size_t)p->replicas_n) {
        const char *replicas = "", *names = "";
        for (int32_t i = 0; i < p->replicas_n; i++)
            replicas = arena_printf(&r->admin.arena, "%s%s%d", replicas, i ? ", " : "", p->replicas[i]);
        for (size_t i = 0; i < n; i++)
            names = arena_printf(&r->admin.arena, "%s%s%s", names, i ? ", " : "",
                                 json_string_value(json_array_get(dirs, i)));
        return tool_fail(r,
                         "Size of replicas list [%s] is different from size of log dirs list [%s] for "
                         "partition %.*s-%d",
                         replicas, names, p->topic.len, p->topic.s, p->partition);
    }
    for (int32_t i = 0; i < p->replicas_n; i++) {
        const char *dir = json_string_value(json_array_get(dirs, (size_t)i));
        if (dir && strcmp(dir, "any") != 0) p->dirs[i] = arena_strndup(&r->admin.arena, dir, strlen(dir));
    }
    return true;
}

bool plan_place(struct tool_run *r, json_t *item, struct plan_part *p) {
    json_t *topic = json_object_get(item, "topic"), *partition = json_object_get(item, "partition");
    if (!json_is_string(topic)) return tool_fail(r, "No such field exists: `topic`");
    if (!json_is_integer(partition)) return tool_fail(r, "No such field exists: `partition`");
    p->topic = copy_text(r, topic);
    p->partition = (int32_t)json_integer_value(partition);
    return true;
}

static bool parse_part(struct tool_run *r, json_t *item, struct plan_part *p) {
    json_t *replicas = json_object_get(item, "replicas"), *dirs = json_object_get(item, "log_dirs");
    if (!plan_place(r, item, p)) return false;
    if (!json_is_array(replicas)) return tool_fail(r, "No such field exists: `replicas`");
    p->replicas_n = (int32_t)json_array_size(replicas);
    p->replicas = arena_calloc(&r->admin.arena, (size_t)p->replicas_n + 1, sizeof *p->replicas);
    p->dirs = arena_calloc(&r->admin.arena, (size_t)p->replicas_n + 1, sizeof *p->dirs);
    if (!p->replicas || !p->dirs) return tool_fail(r, "too many replicas");
    for (int32_t i = 0; i < p->replicas_n; i++)
        p->replicas[i] = (int32_t)json_integer_value(json_array_get(replicas, (size_t)i));
    return !dirs || parse_dirs(r, dirs, p);
}

bool plan_read(struct tool_run *r, struct plan *p) {
    json_t *root = NULL, *list = NULL;
    bool ok = plan_file(r, "reassignment-json-file", "partitions", &root, &list);
    *p = (struct plan){.n = ok ? (int32_t)json_array_size(list) : 0};
    p->parts = arena_calloc(&r->admin.arena, (size_t)p->n + 1, sizeof *p->parts);
    if (!p->parts) ok = tool_fail(r, "too many partitions");
    for (int32_t i = 0; i < p->n && ok; i++)
        ok = parse_part(r, json_array_get(list, (size_t)i), &p->parts[i]);
    json_decref(root);
    return ok;
}

bool plan_read_topics(struct tool_run *r, struct kstr **topics, int32_t *n) {
    json_t *root = NULL, *list = NULL;
    bool ok = plan_file(r, "topics-to-move-json-file", "topics", &root, &list);
    *n = ok ? (int32_t)json_array_size(list) : 0;
    *topics = arena_calloc(&r->admin.arena, (size_t)*n + 1, sizeof **topics);
    for (int32_t i = 0; i < *n && ok; i++) {
        json_t *name = json_object_get(json_array_get(list, (size_t)i), "topic");
        if (!json_is_string(name)) ok = tool_fail(r, "No such field exists: `topic`");
        if (ok) (*topics)[i] = copy_text(r, name);
        for (int32_t k = 0; k < i && ok; k++)
            if (kstr_equal((*topics)[k], (*topics)[i]))
                ok = tool_fail(r, "List of topics to reassign contains duplicate entries: [%.*s]",
                               (*topics)[i].len, (*topics)[i].s);
    }
    json_decref(root);
    return ok;
}

/* ---- checks ---- */

static int compare(const void *x, const void *y) {
    const struct plan_part *a = x, *b = y;
    int order = kstr_compare(a->topic, b->topic);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/* Appends "topic-0 contains multiple entries for 1" for each duplicate replica. */
static void check_replicas(const struct plan_part *p, struct strbuf *wrong) {
    bool any = false;
    for (int32_t i = 0; i < p->replicas_n; i++) {
        int32_t before = 0, more = 0;
        for (int32_t k = 0; k < i; k++) before += p->replicas[k] == p->replicas[i];
        for (int32_t k = i + 1; k < p->replicas_n; k++) more += p->replicas[k] == p->replicas[i];
        if (before || !more) continue;
        if (any)
            strbuf_addf(wrong, ",%d", p->replicas[i]);
        else
            strbuf_addf(wrong, "%s%.*s-%d contains multiple entries for %d", wrong->len ? ". " : "",
                        p->topic.len, p->topic.s, p->partition, p->replicas[i]);
        any = true;
    }
}

bool plan_check(struct tool_run *r, const struct plan *p) {
    struct strbuf wrong;
    bool ok = true;
    if (!p->n) return tool_fail(r, "Partition reassignment list cannot be empty");
    for (int32_t i = 0; i < p->n; i++)
        if (!p->parts[i].replicas_n) return tool_fail(r, "Partition replica list cannot be empty");
    for (int32_t i = 0; i < p->n; i++)
        for (int32_t k = 0; k < i; k++)
            if (!compare(&p->parts[i], &p->parts[k]))
                return tool_fail(r, "Partition reassignment contains duplicate topic partitions: %.*s-%d",
                                 p->parts[i].topic.len, p->parts[i].topic.s, p->parts[i].partition);
    strbuf_init(&wrong, TEXT_MAX);
    for (int32_t i = 0; i < p->n; i++) check_replicas(&p->parts[i], &wrong);
    if (wrong.len)
        ok =
            tool_fail(r, "Partition replica lists may not contain duplicate entries: %s", strbuf_str(&wrong));
    strbuf_free(&wrong);
    return ok;
}

void plan_sort(struct plan *p) {
    int32_t kept = 0;
    for (int32_t i = 0; i < p->n; i++) {
        bool again = false;
        for (int32_t k = i + 1; k < p->n && !again; k++) again = !compare(&p->parts[i], &p->parts[k]);
        if (!again) p->parts[kept++] = p->parts[i];
    }
    p->n = kept;
    if (kept) qsort(p->parts, (size_t)kept, sizeof *p->parts, compare);
}

/* ---- printing ---- */

static const char *move_to_arena(struct tool_run *r, struct strbuf *b) {
    const char *text = arena_strndup(&r->admin.arena, strbuf_str(b), b->len);
    strbuf_free(b);
    return text ? text : "";
}

const char *plan_json(struct tool_run *r, const struct plan *p) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_int(&j, "version", 1);
    json_key(&j, "partitions");
    json_open(&j, '[');
    for (int32_t i = 0; i < p->n; i++) {
        const struct plan_part *v = &p->parts[i];
        json_open(&j, '{');
        json_str(&j, "topic", v->topic);
        json_int(&j, "partition", v->partition);
        json_ints(&j, "replicas", v->replicas, v->replicas_n);
        json_key(&j, "log_dirs");
        json_open(&j, '[');
        for (int32_t k = 0; k < v->replicas_n; k++) json_text(&j, NULL, v->dirs[k] ? v->dirs[k] : "any");
        json_close(&j, ']');
        json_close(&j, '}');
    }
    json_close(&j, ']');
    json_close(&j, '}');
    return move_to_arena(r, &j.out);
}

const char *plan_names(struct tool_run *r, const struct plan *p) {
    struct strbuf b;
    strbuf_init(&b, TEXT_MAX);
    for (int32_t i = 0; i < p->n; i++)
        strbuf_addf(&b, "%s%.*s-%d", i ? "," : "", p->parts[i].topic.len, p->parts[i].topic.s,
                    p->parts[i].partition);
    return move_to_arena(r, &b);
}
