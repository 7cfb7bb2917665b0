/* The shapes are tables, and one function reads them all. As with Jackson, a number or a boolean may stand
 * for a string, and unknown members are ignored. */
#include "data/subjects/contract.h"

#include <float.h>
#include <string.h>

#include "base/hashmap.h"
#include "base/json/member.h"
#include "base/match.h"
#include "base/sort.h"

enum shape { TEXT, FLAG, SET, MAP, MAP_OF_SETS, RULES };
enum { RULE_NAME_MAX = 64, TEXT_MAX = 128 << 20 };

struct member {
    const char *name;
    enum shape shape;
    const char *values;   /* the allowed ones, each between blanks; NULL: any */
    const char *standard; /* if it is missing */
};

#define MIGRATION_MODES " UPGRADE DOWNGRADE UPDOWN "
#define DATA_MODES " WRITE READ WRITEREAD "

static const struct member metadata_members[] = {
    {"tags", MAP_OF_SETS}, {"properties", MAP}, {"sensitive", SET}, {0}};
static const struct member rule_set_members[] = {{"migrationRules", RULES},
                                                 {"domainRules", RULES},
                                                 {"encodingRules", RULES},
                                                 {"enableAt", TEXT, " ALL GATEWAY SERVER CLIENT NONE "},
                                                 {0}};
static const struct member rule_members[] = {{"name", TEXT},
                                             {"doc", TEXT},
                                             {"kind", TEXT, " TRANSFORM CONDITION ", "TRANSFORM"},
                                             {"mode", TEXT, MIGRATION_MODES DATA_MODES, "WRITEREAD"},
                                             {"type", TEXT},
                                             {"tags", SET},
                                             {"params", MAP},
                                             {"expr", TEXT},
                                             {"onSuccess", TEXT},
                                             {"onFailure", TEXT},
                                             {"disabled", FLAG},
                                             {0}};

/* ---- reading: each writes x in the one form, or returns false ---- */

struct writer {
    struct json json;
    struct arena scratch;
};

const char *contract_scalar_text(const struct jvalue *x, int digits, struct arena *memory) {
    int64_t integer;
    if (x->kind == J_STRING) return x->text;
    if (jvalue_is_bool(x)) return x->kind == J_TRUE ? "true" : "false";
    if (jvalue_integer(x, INT64_MIN, INT64_MAX, &integer))
        return arena_printf(memory, "%lld", (long long)integer);
    return x->kind == J_NUMBER ? arena_printf(memory, "%.*g", digits, jvalue_real(x)) : NULL;
}

static bool write_text(struct writer *w, const struct jvalue *x) {
    const char *text = contract_scalar_text(x, DBL_DIG, &w->scratch);
    if (text) json_text(&w->json, NULL, text);
    return text != NULL;
}

static bool write_map(struct writer *w, const struct jvalue *x,
                      bool (*write_value)(struct writer *, const struct jvalue *)) {
    if (x->kind != J_OBJECT) return false;

    json_open(&w->json, '{');
    for (const struct jmember *m = x->members; m < x->members + x->len; m++) {
        if (m->value.kind == J_NULL) continue;
        json_key(&w->json, m->name.text);
        if (!write_value(w, &m->value)) return false;
    }
    json_close(&w->json, '}');
    return true;
}

static bool write_set(struct writer *w, const struct jvalue *x) {
    const char **texts = arena_calloc(&w->scratch, jvalue_count(x), sizeof *texts);
    if (!texts || x->kind != J_ARRAY) return false;

    for (uint32_t i = 0; i < x->len; i++)
        if (!(texts[i] = contract_scalar_text(&x->items[i], DBL_DIG, &w->scratch))) return false;
    sort_values(texts, x->len);

    json_open(&w->json, '[');
    for (uint32_t i = 0; i < x->len; i++)
        if (!i || strcmp(texts[i - 1], texts[i]) != 0) json_text(&w->json, NULL, texts[i]);
    json_close(&w->json, ']');
    return true;
}

static bool write_object(struct writer *w, const struct jvalue *x, const struct member *members);

static bool write_rules(struct writer *w, const struct jvalue *x) {
    if (x->kind != J_ARRAY) return false;

    json_open(&w->json, '[');
    for (uint32_t i = 0; i < x->len; i++)
        if (!write_object(w, &x->items[i], rule_members)) return false;
    json_close(&w->json, ']');
    return true;
}

static bool write_member(struct writer *w, const struct jvalue *x, const struct member *m) {
    switch (m->shape) {
    case FLAG: json_bool(&w->json, NULL, x->kind == J_TRUE); return jvalue_is_bool(x);
    case SET: return write_set(w, x);
    case MAP: return write_map(w, x, write_text);
    case MAP_OF_SETS: return write_map(w, x, write_set);
    case RULES: return write_rules(w, x);
    default:
        return (!m->values || (x->kind == J_STRING && words_have(m->values, kstr_of(x->text)))) &&
               write_text(w, x);
    }
}

static bool write_object(struct writer *w, const struct jvalue *x, const struct member *members) {
    struct json *j = &w->json;
    if (x->kind != J_OBJECT) return false;

    json_open(j, '{');
    for (const struct member *m = members; m->name; m++) {
        const struct jvalue *given = jvalue_get(x, m->name);
        if (jvalue_is_absent(given)) {
            if (m->shape == FLAG) json_bool(j, m->name, false);
            if (m->standard) json_text(j, m->name, m->standard);
            continue;
        }

        struct json before = *j;
        json_key(j, m->name);
        size_t value_at = j->out.len;
        if (!write_member(w, given, m) || !strbuf_ok(&j->out)) return false;

        /* Only "", [] and {} are this short. Such a member is taken back. */
        if (j->out.len - value_at == 2) {
            j->out.s[j->out.len = before.out.len] = '\0';
            j->comma = before.comma;
        }
    }
    json_close(j, '}');
    return true;
}

bool contract_read(enum contract_part part, const struct jvalue *x, struct arena *memory, const char **out) {
    *out = NULL;
    if (jvalue_is_absent(x)) return true;

    struct writer w = {{.escapes = ESCAPES_JACKSON_BYTES}};
    strbuf_init(&w.json.out, TEXT_MAX);
    arena_init(&w.scratch, CONTRACT_TREE_MAX);
    if (write_object(&w, x, part == CONTRACT_METADATA ? metadata_members : rule_set_members) &&
        strbuf_ok(&w.json.out))
        *out = arena_strndup(memory, w.json.out.s, w.json.out.len);

    arena_free(&w.scratch);
    strbuf_free(&w.json.out);
    return *out != NULL;
}

const struct jvalue *contract_load(const char *text, struct arena *memory) {
    struct jvalue_rules rules = {.no_nul = true, .int64_only = true};
    return text ? jvalue_load(text, strlen(text), rules, memory, NULL) : NULL;
}

/* ---- changing: each makes a tree in scratch memory, and reads that ---- */

static const char *name_of(const struct jvalue *rule) { return jvalue_text_at(rule, "name") ?: ""; }

/* Returns whether it is new to the set. */
static bool add_name(struct hashmap *names, const char *name) {
    return !hashmap_put(names, name, strlen(name), names);
}

/* The object, in which the array of that name loses the rules that are `unwanted` and gains the items of
 * `more`, which may be NULL. */
static const struct jvalue *edit_array(const struct jvalue *object, const char *name,
                                       const struct hashmap *unwanted, const struct jvalue *more,
                                       struct arena *scratch) {
    const struct jvalue *old = jvalue_get(object, name);
    struct jvalue *items = arena_calloc(scratch, (size_t)old->len + jvalue_count(more), sizeof *items);
    if (!items) return NULL;

    uint32_t n = 0;
    for (const struct jvalue *x = old->items; x < old->items + old->len; x++)
        if (!hashmap_get(unwanted, name_of(x), strlen(name_of(x)))) items[n++] = *x;
    for (uint32_t i = 0; i < jvalue_count(more); i++) items[n++] = more->items[i];
    return jvalue_with(object, name, (struct jvalue){J_ARRAY, n, .items = items}, scratch);
}

static const struct jvalue *merge_member(enum contract_part part, const struct jvalue *under,
                                         const struct jmember *over, struct arena *scratch) {
    const struct jvalue *old = jvalue_get(under, over->name.text), *value = &over->value;
    if (jvalue_is(old, J_OBJECT)) value = jvalue_merge(old, value, scratch);
    if (!value) return NULL;
    if (!jvalue_is(old, J_ARRAY)) return jvalue_with(under, over->name.text, *value, scratch);

    struct hashmap replaced;
    hashmap_init(&replaced, (uintptr_t)&replaced);
    for (uint32_t i = 0; part == CONTRACT_RULES && i < jvalue_count(value); i++)
        add_name(&replaced, name_of(&value->items[i]));
    const struct jvalue *merged = edit_array(under, over->name.text, &replaced, value, scratch);
    hashmap_free(&replaced);
    return merged;
}

bool contract_merge(enum contract_part part, const char **under, const char *over, struct arena *memory) {
    if (!*under || !over) {
        if (over) *under = over;
        return true;
    }

    struct arena scratch;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    const struct jvalue *merged = contract_load(*under, &scratch), *more = contract_load(over, &scratch);
    for (uint32_t i = 0; merged && more && i < more->len; i++)
        merged = merge_member(part, merged, &more->members[i], &scratch);

    bool ok = merged && more && contract_read(part, merged, memory, under);
    arena_free(&scratch);
    return ok;
}

const char *contract_property(const struct jvalue *metadata, const char *name) {
    return jvalue_text_at(jvalue_get(metadata, "properties"), name);
}

bool contract_set_property(const char **metadata, const char *name, const char *value, struct arena *memory) {
    struct arena scratch;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    const struct jvalue *old = contract_load(*metadata ?: "{}", &scratch);
    const struct jvalue *properties =
        jvalue_with(jvalue_get(old, "properties"), name,
                    value ? jvalue_string(value) : (struct jvalue){J_NULL}, &scratch);
    const struct jvalue *changed =
        old && properties ? jvalue_with(old, "properties", *properties, &scratch) : NULL;

    bool ok = changed && contract_read(CONTRACT_METADATA, changed, memory, metadata);
    arena_free(&scratch);
    return ok;
}

/* ---- rules ---- */

static bool is_rule_name(const char *name) {
    if (!*name || strlen(name) > RULE_NAME_MAX || (*name >= '0' && *name <= '9') || *name == '-')
        return false;
    for (const unsigned char *p = (const unsigned char *)name; *p; p++)
        if (!((*p | 32) >= 'a' && (*p | 32) <= 'z') && !(*p >= '0' && *p <= '9') && *p != '_' && *p != '-' &&
            *p < 0x80)
            return false;
    return true;
}

static const char *check_rule(const struct jvalue *rule, const char *name, bool migrates) {
    const char *mode = jvalue_text_at(rule, "mode");
    if (!is_rule_name(name))
        return "its name must have 1 to 64 letters, digits, '_' or '-', and begin with a letter or '_'";
    if (!jvalue_text_at(rule, "type")) return "it has no type";
    if (!words_have(migrates ? MIGRATION_MODES : DATA_MODES, kstr_of(mode)))
        return migrates ? "the mode of a migration rule is UPGRADE, DOWNGRADE or UPDOWN"
                        : "the mode of a domain or encoding rule is WRITE, READ or WRITEREAD";
    for (int i = 0; i < 2; i++) {
        const char *action = jvalue_text_at(rule, i ? "onFailure" : "onSuccess"),
                   *comma = action ? strchr(action, ',') : NULL;
        if (comma && (strchr(comma + 1, ',') || !words_have(" WRITEREAD UPDOWN ", kstr_of(mode))))
            return "only the modes WRITEREAD and UPDOWN take two actions, and none takes more";
    }
    return NULL;
}

const char *contract_check_rules(const struct jvalue *rules, const char **name) {
    struct hashmap names;
    hashmap_init(&names, (uintptr_t)&names);

    const char *wrong = NULL;
    const struct jmember *list;
    for (size_t i = 0; (list = jvalue_member_at(rules, i)); i++) {
        const struct jvalue *rule;
        for (size_t k = 0; !wrong && (rule = jvalue_item(&list->value, k)); k++) {
            *name = name_of(rule);
            wrong = add_name(&names, *name)
                        ? check_rule(rule, *name, !strcmp(list->name.text, "migrationRules"))
                        : "another rule has the same name";
        }
    }

    hashmap_free(&names);
    return wrong;
}

bool contract_remove_rules(const char **rules, const struct jvalue *names, struct arena *memory) {
    if (!*rules) return true;

    struct hashmap unwanted;
    hashmap_init(&unwanted, (uintptr_t)&unwanted);
    const struct jvalue *name;
    for (size_t i = 0; (name = jvalue_item(names, i)); i++)
        if (name->kind == J_STRING && *name->text) add_name(&unwanted, name->text);

    struct arena scratch;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    const struct jvalue *left = contract_load(*rules, &scratch);
    for (const struct member *m = rule_set_members; left && m->name; m++)
        if (jvalue_count(jvalue_get(left, m->name)))
            left = edit_array(left, m->name, &unwanted, NULL, &scratch);

    bool ok = left && contract_read(CONTRACT_RULES, left, memory, rules);
    arena_free(&scratch);
    hashmap_free(&unwanted);
    return ok;
}

bool contract_has_rule_of_type(const char *rules, const char *type) {
    struct arena scratch;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    const struct jvalue *set = contract_load(rules, &scratch), *rule;

    bool has = false;
    for (const struct member *m = rule_set_members; m->name; m++) {
        const struct jvalue *list = jvalue_get(set, m->name);
        for (size_t i = 0; (rule = jvalue_item(list, i)); i++)
            has |= !strcmp(jvalue_text_at(rule, "type") ?: "", type);
    }

    arena_free(&scratch);
    return has;
}

/* ---- the guid ---- */

static void add_values(const struct jvalue *x, bool with_keys, struct strbuf *out) {
    if (x->kind == J_STRING) strbuf_adds(out, x->text);
    if (x->kind == J_TRUE) strbuf_adds(out, "\1");
    for (uint32_t i = 0; i < jvalue_count(x); i++) add_values(&x->items[i], false, out);

    const struct jmember *m;
    for (size_t i = 0; (m = jvalue_member_at(x, i)); i++) {
        if (with_keys) strbuf_adds(out, m->name.text);
        add_values(&m->value, true, out); /* an object that is a member is a map */
    }
}

void contract_digest_input(const char *text, struct strbuf *out) {
    if (!text) return;

    struct arena scratch;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    const struct jvalue *x = contract_load(text, &scratch);
    out->failed |= !x;
    strbuf_adds(out, "\1");
    if (x) add_values(x, false, out);
    arena_free(&scratch);
}
