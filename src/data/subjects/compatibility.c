/* Whether a new schema may follow a subject's versions. They are checked from the newest on, and the first
 * that conflicts ends the check. A level without _TRANSITIVE looks at the newest only; with a
 * compatibilityGroup, at the newest of the same group. */
#include <string.h>

#include "base/err.h"
#include "base/hashmap.h"
#include "data/subjects/contract.h"
#include "data/subjects/records.h"
#include "data/subjects/state.h"

#define PROPERTY_RESERVED "confluent:reserved"

enum { CONFLICTS_MAX = 100, QUOTE_MAX = 10 << 10, DETAILS_MAX = 1 << 20 };

struct check {
    struct candidate *candidate;
    int32_t version; /* that it is checked against */
    bool is_lenient;
    size_t count;
    struct registry_conflict **end;
};

static void tell(void *context, const struct schema_conflict *conflict) {
    struct check *k = context;
    struct arena *memory = &k->candidate->answer->arena;
    struct registry_conflict *c = k->count++ < CONFLICTS_MAX ? arena_alloc(memory, sizeof *c) : NULL;
    if (!c) return;
    *c = (struct registry_conflict){NULL, k->version, arena_printf(memory, "%s", conflict->rule),
                                    arena_printf(memory, "%.1000s", conflict->path ?: ""),
                                    arena_printf(memory, "%.1000s", conflict->text)};
    if (!c->rule || !c->path || !c->text) return;
    *k->end = c;
    k->end = &c->next;
}

/* ---- reserved fields: names that a subject has given up, with commas between ---- */

/* The next name of the list, with its length; NULL at the end. */
static const char *next_reserved(const char **list, size_t *len) {
    const char *name = *list + strspn(*list, ", ");
    *list = name + (*len = strcspn(name, ", "));
    return *len ? name : NULL;
}

/* Collects the names of the top level's fields. They are read from the canonical text. */
static void collect_fields(const struct candidate *c, struct arena *scratch, struct hashmap *names) {
    if (c->parsed->type == SCHEMA_PROTOBUF) { /* "  string name = 1;" */
        for (const char *line = c->schema.text, *end; (end = strchr(line, '\n')); line = end + 1) {
            const char *equals = strspn(line, " ") == 2 ? memmem(line, (size_t)(end - line), " = ", 3) : NULL;
            const char *blank = equals ? memrchr(line, ' ', (size_t)(equals - line)) : NULL;
            if (blank && blank >= line + 2)
                hashmap_put(names, blank + 1, (size_t)(equals - blank - 1), names);
        }
        return;
    }

    const struct jvalue *root =
        jvalue_load(c->schema.text, c->schema.len, (struct jvalue_rules){0}, scratch, NULL);
    const struct jvalue *fields = jvalue_get(root, c->parsed->type == SCHEMA_JSON ? "properties" : "fields");
    for (uint32_t i = 0; c->parsed->type == SCHEMA_AVRO && i < jvalue_count(fields); i++) {
        const char *name = records_text_at(&fields->items[i], "name");
        if (name) hashmap_put(names, name, strlen(name), names);
    }
    for (uint32_t i = 0; c->parsed->type == SCHEMA_JSON && jvalue_is(fields, J_OBJECT) && i < fields->len;
         i++)
        hashmap_put(names, fields->members[i].name.text, fields->members[i].name.len, names);
}

static void tell_field(struct check *k, const char *rule, const char *name, size_t len, const char *what) {
    int shown = len < 200 ? (int)len : 200;
    const char *text = arena_printf(&k->candidate->answer->arena, "The field '%.*s' %s", shown, name, what);
    tell(k, &(struct schema_conflict){rule, "/", text ? text : what});
}

static void check_reserved(struct check *k, const struct registry_version *previous) {
    struct arena scratch;
    struct hashmap reserved, fields;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    hashmap_init(&reserved, (uintptr_t)k);
    hashmap_init(&fields, (uintptr_t)k);
    k->version = previous ? previous->version : 0;

    const struct jvalue *metadata = previous ? contract_load(previous->schema->metadata, &scratch) : NULL;
    const char *before = contract_property(metadata, PROPERTY_RESERVED) ?: "";
    const char *now = contract_property(k->candidate->metadata, PROPERTY_RESERVED) ?: "", *name;
    size_t len;
    for (const char *list = now; (name = next_reserved(&list, &len));) hashmap_put(&reserved, name, len, k);
    if (reserved.count) collect_fields(k->candidate, &scratch, &fields);

    /* Both loops change their set, so that a repeated name is reported once. */
    while ((name = next_reserved(&before, &len)))
        if (!hashmap_put(&reserved, name, len, k))
            tell_field(k, "RESERVED_FIELD_REMOVED", name, len,
                       "is reserved in the old schema's metadata, but not in the new one's");
    while ((name = next_reserved(&now, &len)))
        if (hashmap_del(&fields, name, len))
            tell_field(k, "FIELD_CONFLICTS_WITH_RESERVED_FIELD", name, len, "of the new schema is reserved");

    hashmap_free(&fields);
    hashmap_free(&reserved);
    arena_free(&scratch);
}

/* ---- versions ---- */

static bool is_of_group(const struct candidate *c, const struct registry_version *v) {
    const char *group = c->config.of[SETTING_GROUP];
    if (!group) return true;

    struct arena scratch;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    const char *mine = contract_property(c->metadata, group);
    const char *other = contract_property(contract_load(v->schema->metadata, &scratch), group);
    bool same = mine && other ? !strcmp(mine, other) : mine == other;
    arena_free(&scratch);
    return same;
}

static void check_reads(struct check *k, const struct schema *reader, const struct schema *writer) {
    size_t count_before = k->count;
    bool reads = schema_reads(
        reader, writer, &(struct schema_conflicts){tell, k, reader == k->candidate->parsed, k->is_lenient});
    if (!reads && count_before == k->count) k->count++;
}

static void check_version(struct check *k, const char *level, const struct registry_version *v) {
    struct candidate *c = k->candidate;
    struct schema_problem why;
    struct schema *old;
    k->version = v->version;
    int err = strstr(level, "_TRANSITIVE") ? parsed_in_scan(c->registry, v, &old, &why)
                                           : registry_parse(c->registry, v, &old, &why);
    if (err == OE_NOMEM) registry_refuse_memory(c->answer);
    if (err) {
        tell(k, &(struct schema_conflict){"OLD_SCHEMA_UNREADABLE", "/", why.text});
        return;
    }
    if (strncmp(level, "BACKWARD", strlen("BACKWARD")) != 0) check_reads(k, old, c->parsed);
    if (strncmp(level, "FORWARD", strlen("FORWARD")) != 0) check_reads(k, c->parsed, old);
    schema_release(old);
}

/* ---- the refusal ---- */

struct details {
    struct json list;
    struct strbuf plain; /* as Java prints a list */
};

static void add_detail(struct details *d, const char *text) {
    if (!text) return;
    json_text(&d->list, NULL, text);
    strbuf_addf(&d->plain, "%s%s", d->plain.len ? ", " : "", text);
}

static bool refuse(struct candidate *c, const struct registry_version *old, bool validates) {
    struct registry_answer *a = c->answer;
    struct details d;
    json_init(&d.list);
    strbuf_init(&d.plain, DETAILS_MAX);
    json_open(&d.list, '[');
    for (const struct registry_conflict *x = a->conflicts; x; x = x->next)
        add_detail(&d, arena_printf(&a->arena, "{errorType:'%s', description:'%s', additionalInfo:'%s'}",
                                    x->rule, x->text, x->path));
    if (old) {
        bool is_long = old->schema->len > QUOTE_MAX;
        add_detail(&d, arena_printf(&a->arena, "{oldSchemaVersion: %d}", old->version));
        add_detail(&d, arena_printf(&a->arena, "{oldSchema: %s'%.*s%s'}", is_long ? "<truncated> " : "",
                                    QUOTE_MAX, old->schema->text, is_long ? "..." : ""));
    }
    add_detail(&d, arena_printf(&a->arena, "{validateFields: '%s', compatibility: '%s'}",
                                validates ? "true" : "false", a->level));
    json_close(&d.list, ']');
    a->details = strbuf_ok(&d.list.out) ? arena_printf(&a->arena, "%s", d.list.out.s) : NULL;
    registry_refuse(
        a, REGISTRY_INCOMPATIBLE,
        "Schema being registered is incompatible with an earlier schema for subject \"%s\", details: [%s]",
        c->subject, strbuf_str(&d.plain));
    if (!a->details) registry_refuse_memory(a);
    strbuf_free(&d.list.out);
    strbuf_free(&d.plain);
    return false;
}

bool compatibility_check(struct candidate *c, const struct registry_version *only) {
    const char *level = c->config.of[SETTING_LEVEL];
    bool validates = registry_config_is(&c->config, SETTING_VALIDATE_FIELDS, "true");
    struct check k = {c, .is_lenient = registry_config_is(&c->config, SETTING_POLICY, "LENIENT"),
                      .end = &c->answer->conflicts};
    const struct registry_version *const *all = &only, *old = NULL;
    if (validates)
        check_reserved(&k, only ? only : registry_version(c->registry, c->subject, VERSION_LATEST, false));
    size_t n = !strcmp(level, "NONE") ? 0 : only ? 1 : registry_versions(c->registry, c->subject, &all);
    for (size_t before = k.count; n-- && !old;) {
        if (all[n]->deleted || !is_of_group(c, all[n])) continue;
        check_version(&k, level, all[n]);
        if (k.count > before) old = all[n];
        if (!strstr(level, "_TRANSITIVE")) break;
    }
    if (!k.count || c->answer->code) return !c->answer->code;
    c->answer->level = level; /* a constant */
    return refuse(c, old, validates);
}

bool registry_check(const struct registry *r, const char *subject, int32_t version,
                    const struct registry_draft *d, struct registry_answer *a) {
    const struct registry_version *only = version ? registry_version(r, subject, version, false) : NULL;
    struct candidate c;
    if (!only && version > 0) return registry_refuse_version(a, version);
    bool ok = candidate_begin(&c, r, subject, d, a) && candidate_parse(&c) && candidate_check_new(&c) &&
              compatibility_check(&c, only);
    candidate_end(&c);
    return ok;
}
