#include "services/alerts/book.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/number.h"
#include "base/time/duration.h"

enum { RULE_NAME_MAX = 64 };

static const char all_rules[] = "all";

const char *key_after(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

struct state_record json_record(struct arena *a, const char *key, struct json *j) {
    const char *value = arena_strndup(a, strbuf_str(&j->out), j->out.len);
    strbuf_free(&j->out);
    return (struct state_record){value ? key : NULL, value};
}

const struct jvalue *json_of_record(struct arena *a, const struct state_record *r) {
    struct jvalue_rules rules = {.no_nul = true, .int64_only = true};
    return r->value ? jvalue_load(r->value, strlen(r->value), rules, a, NULL) : NULL;
}

void book_init(struct book *b, uint64_t seed) {
    for (int i = 0; i < RULES; i++) b->values[i] = alert_rules[i].standard;
    hashmap_init(&b->silences, seed);
    b->web = (struct web_reports){0};
    memset(&b->maintenance, 0, sizeof b->maintenance);
}

/* ---- silences ---- */

static void free_silence(struct silence *s) {
    if (!s) return;
    subject_free(&s->subject);
    free((char *)s->by);
    free((char *)s->reason);
    free(s);
}

static void drop_silences(struct book *b, bool all, int64_t wall_ms) {
    struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(&b->silences, &i));) {
        const struct silence *s = e->value;
        if (!all && !silence_has_ended(s, wall_ms)) continue;
        free_silence(hashmap_del(&b->silences, s->id, ALERT_ID));
        i--;
    }
}

void book_free(struct book *b) {
    vec_free(&b->maintenance);
    drop_silences(b, true, 0);
    hashmap_free(&b->silences);
}

bool book_has_room(struct book *b, const struct silence *s, int64_t wall_ms) {
    if (b->silences.count >= SILENCES_MAX) drop_silences(b, false, wall_ms);
    return b->silences.count < SILENCES_MAX || hashmap_get(&b->silences, s->id, ALERT_ID);
}

static bool covers(const struct silence *s, const struct alert *a) {
    for (int i = 0; i < LABELS; i++) {
        const char *wanted = s->subject.labels[i], *is = a->subject.labels[i];
        size_t n = wanted ? strlen(wanted) : 0;
        if (n && (!is || (wanted[n - 1] == '*' ? strncmp(wanted, is, n - 1) : strcmp(wanted, is))))
            return false;
    }
    return s->rule < 0 || (s->rule == a->rule && (!s->is_former || a->former >= FORMER_ALL));
}

void book_follow_probe(struct book *b, const struct probe_result *probe) {
    if (!probe->reached) return;

    b->maintenance.n = 0;
    for (const struct seen_node *n = probe->nodes; n < probe->nodes + probe->nodes_n; n++)
        if (n->is_in_maintenance) vec_push(&b->maintenance, n->id);
}

static bool is_due_to_maintenance(const struct book *b, const struct alert *a) {
    int64_t node;
    return alert_rules[a->rule].flags & RULE_ABSENCE &&
           !number_parse(kstr_of(a->subject.labels[LABEL_NODE]), 0, INT32_MAX, &node) &&
           id_list_has(b->maintenance.at, b->maintenance.n, (int32_t)node);
}

static bool is_covered(const struct book *b, const struct alert *a, int64_t wall_ms) {
    if (is_due_to_maintenance(b, a)) return true;

    const struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(&b->silences, &i));)
        if (!silence_has_ended(e->value, wall_ms) && covers(e->value, a)) return true;
    return false;
}

bool book_silences(const struct book *b, const struct alert *a, int64_t wall_ms) {
    if (is_covered(b, a, wall_ms)) return true;

    for (int32_t i = 0; i < a->blamed.n; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", a->blamed.ids[i]);
        struct alert of_node = *a;
        of_node.subject.labels[LABEL_NODE] = id;
        if (!is_covered(b, &of_node, wall_ms)) return false;
    }
    return a->blamed.n > 0 && !a->blamed.is_partial;
}

static bool is_silenced_by(const void *book, const struct alert *a, int64_t wall_ms) {
    return book_silences(book, a, wall_ms);
}

void book_advise_judge(const struct book *b, struct judge *judge) {
    judge->is_silenced = is_silenced_by;
    judge->silences = b;
}

bool book_accepts(const struct book *b, const struct alert *a, int64_t wall_ms) {
    if (a->rule != rule_find("UncleanElection")) return false;

    hashmap_each (const struct silence, s, &b->silences)
        if (s->rule == a->rule && s->subject.labels[LABEL_TOPIC] && !silence_has_ended(s, wall_ms) &&
            covers(s, a))
            return true;
    return false;
}

const char *silence_prepare(struct silence *s, const char *rule, const char *duration, int64_t wall_ms) {
    int64_t ms = 0;
    struct rule_name named = rule_name_find(rule);
    s->rule = named.rule;
    s->is_former = named.is_former;
    if (s->rule < 0 && strcmp(rule, all_rules) != 0)
        return "there is no such rule; `ottla alert rules` lists them";
    for (int i = 0; i < LABELS; i++)
        if (s->subject.labels[i] && (!*s->subject.labels[i] || strlen(s->subject.labels[i]) > LABEL_MAX))
            return "a name is empty or too long";

    const char *wrong = strcmp(duration, "forever") != 0 ? alert_duration_read(duration, false, &ms) : NULL;
    if (wrong == duration_unreadable) return "write a duration such as 30m, 2h or 7d, or forever";
    if (wrong) return wrong;

    s->until_ms = ms ? wall_ms + ms : 0;
    subject_id(rule, &s->subject, s->id);
    return NULL;
}

const char *silence_rule_name(const struct silence *s) {
    if (s->rule < 0) return all_rules;
    return s->is_former ? former_rule_of(s->rule)->name : alert_rules[s->rule].name;
}

void silence_write(struct json *j, const struct silence *s) {
    json_open(j, '{');
    json_text(j, "id", s->id);
    json_text(j, "rule", silence_rule_name(s));
    json_open_member(j, "labels", '{');
    subject_write(j, &s->subject);
    json_close(j, '}');
    json_int(j, "until", s->until_ms);
    json_text(j, "by", s->by ? s->by : "");
    json_text(j, "reason", s->reason ? s->reason : "");
    json_close(j, '}');
}

struct state_record silence_record(struct arena *a, const char *id, const struct silence *s) {
    struct json j;
    const char *key = arena_printf(a, "silence/%s", id);
    if (!s) return (struct state_record){key};
    json_init(&j);
    silence_write(&j, s);
    return json_record(a, key, &j);
}

/* All but the id. It borrows from the object. */
static bool read_silence(struct silence *s, const struct jvalue *object, int64_t wall_ms) {
    const char *rule = jvalue_text(jvalue_get(object, "rule"));
    const struct jvalue *labels = jvalue_get(object, "labels");
    s->by = jvalue_text(jvalue_get(object, "by"));
    s->reason = jvalue_text(jvalue_get(object, "reason"));
    if (!rule || !labels || !s->by || !s->reason) return false;

    if (!subject_read(&s->subject, labels) || silence_prepare(s, rule, "forever", wall_ms)) return false;
    return jvalue_integer(jvalue_get(object, "until"), 0, TIME_MOST_MS, &s->until_ms);
}

static void apply_silence(struct book *b, const char *id, const struct state_record *r, int64_t wall_ms) {
    if (strlen(id) != ALERT_ID - 1 || strspn(id, "0123456789abcdef") != ALERT_ID - 1) return;
    free_silence(hashmap_del(&b->silences, id, ALERT_ID));

    struct arena arena;
    struct silence read = {0};
    arena_init(&arena, RECORD_TREE_MAX);
    bool is_valid = read_silence(&read, json_of_record(&arena, r), wall_ms);
    memcpy(read.id, id, ALERT_ID);

    if (is_valid && !silence_has_ended(&read, wall_ms) && book_has_room(b, &read, wall_ms)) {
        struct silence *s = xmalloc(sizeof *s);
        *s = read;
        subject_copy(&s->subject, &read.subject);
        s->by = alert_text(read.by);
        s->reason = alert_text(read.reason);
        hashmap_put(&b->silences, s->id, ALERT_ID, s);
    }
    arena_free(&arena);
}

/* ---- rules ---- */

struct state_record setting_record(struct arena *a, const char *rule, const char *setting,
                                   const char *value) {
    /* Earlier versions read only one whole number and one of the units ms to d, and would ignore "2w". */
    int64_t ms;
    char exact[DURATION_EXACT_TEXT];
    bool is_duration =
        !strcmp(setting, rule_setting_names[SET_FOR]) || !strcmp(setting, rule_setting_names[SET_WINDOW]);
    if (value && is_duration && !duration_parse(kstr_of(value), &ms)) {
        value = arena_printf(a, "%s", duration_exact(ms, exact));
        if (!value) return (struct state_record){0};
    }
    return (struct state_record){arena_printf(a, "rule/%s/%s", rule, setting), value};
}

/* key: "RULE/SETTING" */
static void apply_setting(struct book *b, const char *key, const char *value) {
    char name[RULE_NAME_MAX];
    size_t len = strcspn(key, "/");
    if (!key[len] || len >= sizeof name) return;

    snprintf(name, sizeof name, "%.*s", (int)len, key);
    struct rule_name named = rule_name_find(name);
    if (named.rule >= 0) rule_name_set(named, &b->values[named.rule], key + len + 1, value);
}

void book_apply(struct book *b, const struct state_record *r, int64_t wall_ms) {
    const char *id = key_after(r->key, "silence/"), *setting = key_after(r->key, "rule/");
    if (id) apply_silence(b, id, r, wall_ms);
    if (setting) apply_setting(b, setting, r->value);
    web_reports_apply(&b->web, r);
}
