/* Reads and writes the JSON files of kafka-reassign-partitions. */
#include <stdlib.h>

#include "base/sort.h"
#include "cli/input.h"
#include "cli/kafka_tools/reassign.h"

enum { FILE_MAX_BYTES = 64 << 20, TEXT_MAX = 64 << 20 };

/* ---- reading ---- */

const struct jvalue *plan_file(struct tool_run *r, const char *option, const char *unreadable) {
    const char *path = tool_get(r, option);
    uint8_t *bytes = NULL;
    size_t n = 0;
    if (input_read_text(path, FILE_MAX_BYTES, &bytes, &n)) {
        tool_fail(r, "%s%s", unreadable, path);
        return NULL;
    }

    struct jvalue_rules rules = {.no_nul = true, .int64_only = true};
    const struct jvalue *root = jvalue_load((char *)bytes, n, rules, &r->admin.arena, NULL);
    free(bytes);

    const struct jvalue *version = jvalue_get(root, "version");
    if (!jvalue_is(root, J_OBJECT) && !jvalue_is(root, J_ARRAY))
        tool_fail(r, "The input string is not a valid JSON");
    else if (version && plan_integer(version) != 1)
        tool_fail(r, "Not supported version field value %lld", (long long)plan_integer(version));
    else
        return root;
    return NULL;
}

int64_t plan_integer(const struct jvalue *v) {
    int64_t number = 0;
    jvalue_integer(v, INT64_MIN, INT64_MAX, &number);
    return number;
}

static bool reject_dirs(struct tool_run *r, const struct jvalue *dirs, const struct plan_part *p) {
    const char *replicas = "", *names = "";
    for (int32_t i = 0; i < p->replicas_n; i++)
        replicas = arena_printf(&r->admin.arena, "%s%s%d", replicas, i ? ", " : "", p->replicas[i]);
    for (size_t i = 0; i < jvalue_count(dirs); i++)
        names = arena_printf(&r->admin.arena, "%s%s%s", names, i ? ", " : "",
                             jvalue_text(jvalue_item(dirs, i)) ?: "(null)");

    return tool_fail(
        r, "Size of replicas list [%s] is different from size of log dirs list [%s] for partition %.*s-%d",
        replicas, names, p->topic.len, p->topic.s, p->partition);
}

bool plan_place(struct tool_run *r, const struct jvalue *item, struct plan_part *p) {
    const struct jvalue *topic = jvalue_get(item, "topic"), *partition = jvalue_get(item, "partition");
    if (!jvalue_is(topic, J_STRING)) return tool_fail(r, "No such field exists: `topic`");
    if (!jvalue_is_integer(partition)) return tool_fail(r, "No such field exists: `partition`");

    p->topic = jvalue_kstr(topic);
    p->partition = (int32_t)plan_integer(partition);
    return true;
}

static bool parse_part(struct tool_run *r, const struct jvalue *item, struct plan_part *p) {
    const struct jvalue *replicas = jvalue_get(item, "replicas"), *dirs = jvalue_get(item, "log_dirs");
    if (!plan_place(r, item, p)) return false;
    if (!jvalue_is(replicas, J_ARRAY)) return tool_fail(r, "No such field exists: `replicas`");

    p->replicas_n = (int32_t)replicas->len;
    p->replicas = tool_array(r, p->replicas_n, sizeof *p->replicas);
    p->dirs = tool_array(r, p->replicas_n, sizeof *p->dirs);
    for (uint32_t i = 0; i < replicas->len; i++) {
        const char *dir = jvalue_text(jvalue_item(dirs, i));
        p->replicas[i] = (int32_t)plan_integer(&replicas->items[i]);
        if (dir && strcmp(dir, "any") != 0) p->dirs[i] = dir;
    }
    return !dirs || jvalue_count(dirs) == replicas->len || reject_dirs(r, dirs, p);
}

bool plan_read(struct tool_run *r, struct plan *p) {
    const struct jvalue *root = plan_file(r, "reassignment-json-file", PLAN_UNREADABLE);
    if (!root) return false;

    const struct jvalue *list = jvalue_get(root, "partitions");
    p->n = (int32_t)jvalue_count(list);
    p->parts = tool_array(r, p->n, sizeof *p->parts);
    for (int32_t i = 0; i < p->n; i++)
        if (!parse_part(r, &list->items[i], &p->parts[i])) return false;
    return true;
}

bool plan_read_topics(struct tool_run *r, struct kstr **topics, int32_t *n) {
    const struct jvalue *root = plan_file(r, "topics-to-move-json-file", PLAN_UNREADABLE);
    if (!root) return false;

    const struct jvalue *list = jvalue_get(root, "topics");
    *n = (int32_t)jvalue_count(list);
    *topics = tool_array(r, *n, sizeof **topics);
    for (int32_t i = 0; i < *n; i++) {
        struct kstr name = jvalue_kstr(jvalue_get(&list->items[i], "topic"));
        if (name.len < 0) return tool_fail(r, "No such field exists: `topic`");
        if (tool_has_name(*topics, i, name))
            return tool_fail(r, "List of topics to reassign contains duplicate entries: [%s]", name.s);
        (*topics)[i] = name;
    }
    return true;
}

/* ---- checks ---- */

static bool same_partition(const struct plan_part *a, const struct plan_part *b) {
    return a->partition == b->partition && kstr_equal(a->topic, b->topic);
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
            if (same_partition(&p->parts[i], &p->parts[k]))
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
        for (int32_t k = i + 1; k < p->n && !again; k++) again = same_partition(&p->parts[i], &p->parts[k]);
        if (!again) p->parts[kept++] = p->parts[i];
    }
    p->n = kept;
    sort_by_two(p->parts, kept, topic, partition);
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
    json_open_member(&j, "partitions", '[');
    for (int32_t i = 0; i < p->n; i++) {
        const struct plan_part *v = &p->parts[i];
        json_open(&j, '{');
        json_str(&j, "topic", v->topic);
        json_int(&j, "partition", v->partition);
        json_ints(&j, "replicas", v->replicas, v->replicas_n);
        json_open_member(&j, "log_dirs", '[');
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
