/* The shapes are tables, and one function reads them all. As with Jackson, a number or a boolean may stand
 * for a string, and unknown members are ignored. */
#include "data/subjects/contract.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

enum shape { TEXT, FLAG, SET, MAP, MAP_OF_SETS, RULES };
enum { RULE_NAME_MAX = 64 };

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

static bool is_among(const char *word, const char *values) {
    size_t n = strlen(word);
    if (!n || strchr(word, ' ')) return false;
    for (const char *p = values; (p = strstr(p, word)); p++)
        if (p[-1] == ' ' && p[n] == ' ') return true;
    return false;
}

static int by_text(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* ---- reading; each returns NULL if x has the wrong shape ---- */

static json_t *read_text(const json_t *x) {
    if (json_is_string(x)) return json_string(json_string_value(x));
    if (json_is_boolean(x)) return json_string(json_is_true(x) ? "true" : "false");
    if (json_is_integer(x)) return json_sprintf("%lld", (long long)json_integer_value(x));
    return json_is_real(x) ? json_sprintf("%.15g", json_real_value(x)) : NULL;
}

static json_t *read_map(const json_t *x, json_t *(*read_value)(const json_t *)) {
    if (!json_is_object(x)) return NULL;
    const char *key, **keys = xcalloc(json_object_size(x) + 1, sizeof *keys);
    json_t *value, *map = json_object();
    size_t n = 0;
    json_object_foreach((json_t *)x, key, value) {
        if (!json_is_null(value)) keys[n++] = key;
    }
    qsort(keys, n, sizeof *keys, by_text);
    for (size_t i = 0; i < n && map; i++) {
        if (!json_object_set_new(map, keys[i], read_value(json_object_get(x, keys[i])))) continue;
        json_decref(map);
        map = NULL;
    }
    free(keys);
    return map;
}

static json_t *read_set(const json_t *x) {
    json_t *value, *seen = json_object(), *set = NULL;
    const char *key;
    bool ok = json_is_array(x);
    for (size_t i = 0; ok && i < json_array_size(x); i++) {
        json_t *text = read_text(json_array_get(x, i));
        ok = text && !json_object_set_new(seen, json_string_value(text), text);
    }
    json_t *sorted = ok ? read_map(seen, read_text) : NULL;
    if (sorted) set = json_array();
    json_object_foreach(sorted, key, value) { json_array_append(set, value); }
    json_decref(sorted);
    json_decref(seen);
    return set;
}

static json_t *read_object(const json_t *x, const struct member *members);

static json_t *read_rules(const json_t *x) {
    json_t *rules = json_is_array(x) ? json_array() : NULL;
    for (size_t i = 0; rules && i < json_array_size(x); i++) {
        if (!json_array_append_new(rules, read_object(json_array_get(x, i), rule_members))) continue;
        json_decref(rules);
        rules = NULL;
    }
    return rules;
}

static json_t *read_member(const json_t *x, const struct member *m) {
    switch (m->shape) {
    case FLAG: return json_is_boolean(x) ? json_boolean(json_is_true(x)) : NULL;
    case SET: return read_set(x);
    case MAP: return read_map(x, read_text);
    case MAP_OF_SETS: return read_map(x, read_set);
    case RULES: return read_rules(x);
    default:
        return !m->values || (json_is_string(x) && is_among(json_string_value(x), m->values)) ? read_text(x)
                                                                                              : NULL;
    }
}

static bool is_empty(const json_t *x) {
    return !json_is_boolean(x) && !json_string_length(x) && !json_array_size(x) && !json_object_size(x);
}

static json_t *read_object(const json_t *x, const struct member *members) {
    json_t *object = json_is_object(x) ? json_object() : NULL;
    for (const struct member *m = members; object && m->name; m++) {
        const json_t *given = json_object_get(x, m->name);
        json_t *value = given && !json_is_null(given) ? read_member(given, m)
                        : m->shape == FLAG            ? json_false()
                                                      : json_string(m->standard ? m->standard : "");
        if (!value) {
            json_decref(object);
            return NULL;
        }
        if (!is_empty(value)) json_object_set(object, m->name, value);
        json_decref(value);
    }
    return object;
}

bool contract_read(enum contract_part part, const json_t *x, json_t **out) {
    *out = NULL;
    if (!x || json_is_null(x)) return true;
    *out = read_object(x, part == CONTRACT_METADATA ? metadata_members : rule_set_members);
    return *out != NULL;
}

json_t *contract_load(const char *text) { return text ? json_loads(text, 0, NULL) : NULL; }

/* ---- changing ---- */

static const char *text_of(const json_t *object, const char *name) {
    return json_string_value(json_object_get(object, name));
}

/* The rules of `under` that `over` does not replace, then those of `over`. */
static json_t *merge_rules(const json_t *under, const json_t *over) {
    json_t *rule, *names = json_object(), *rules = json_array();
    size_t i;
    json_array_foreach(over, i, rule) { json_object_set(names, text_of(rule, "name") ?: "", rule); }
    json_array_foreach(under, i, rule) {
        if (!json_object_get(names, text_of(rule, "name") ?: "")) json_array_append(rules, rule);
    }
    json_array_extend(rules, (json_t *)over);
    json_decref(names);
    return rules;
}

json_t *contract_merge(enum contract_part part, const json_t *under, const json_t *over) {
    if (!under || !over) return json_incref((json_t *)(under ? under : over));
    json_t *value, *merged, *both = json_deep_copy(under);
    const char *key;
    json_object_foreach((json_t *)over, key, value) {
        json_t *old = json_object_get(both, key);
        if (json_is_object(old))
            json_object_update(old, value);
        else if (json_is_array(old) && part == CONTRACT_METADATA)
            json_array_extend(old, value);
        else if (json_is_array(old))
            json_object_set_new(both, key, merge_rules(old, value));
        else
            json_object_set(both, key, value);
    }
    contract_read(part, both, &merged);
    json_decref(both);
    return merged;
}

const char *contract_property(const json_t *metadata, const char *name) {
    return text_of(json_object_get(metadata, "properties"), name);
}

json_t *contract_with_property(const json_t *metadata, const char *name, const char *value) {
    json_t *result, *copy = metadata ? json_deep_copy(metadata) : json_object();
    if (!json_object_get(copy, "properties")) json_object_set_new(copy, "properties", json_object());
    json_object_set_new(json_object_get(copy, "properties"), name, value ? json_string(value) : json_null());
    contract_read(CONTRACT_METADATA, copy, &result);
    json_decref(copy);
    return result;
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

static const char *check_rule(const json_t *rule, const char *name, bool migrates) {
    const char *mode = text_of(rule, "mode");
    if (!is_rule_name(name))
        return "its name must have 1 to 64 letters, digits, '_' or '-', and begin with a letter or '_'";
    if (!text_of(rule, "type")) return "it has no type";
    if (!is_among(mode, migrates ? MIGRATION_MODES : DATA_MODES))
        return migrates ? "the mode of a migration rule is UPGRADE, DOWNGRADE or UPDOWN"
                        : "the mode of a domain or encoding rule is WRITE, READ or WRITEREAD";
    for (int i = 0; i < 2; i++) {
        const char *action = text_of(rule, i ? "onFailure" : "onSuccess"),
                   *comma = action ? strchr(action, ',') : NULL;
        if (comma && (strchr(comma + 1, ',') || !is_among(mode, " WRITEREAD UPDOWN ")))
            return "only the modes WRITEREAD and UPDOWN take two actions, and none takes more";
    }
    return NULL;
}

const char *contract_check_rules(const json_t *rules, const char **name) {
    json_t *list, *names = json_object();
    const char *key, *wrong = NULL;
    json_object_foreach((json_t *)rules, key, list) {
        for (size_t i = 0; !wrong && i < json_array_size(list); i++) {
            const json_t *rule = json_array_get(list, i);
            *name = text_of(rule, "name") ?: "";
            wrong = json_object_get(names, *name) ? "another rule has the same name"
                                                  : check_rule(rule, *name, !strcmp(key, "migrationRules"));
            json_object_set_new(names, *name, json_true());
        }
    }
    json_decref(names);
    return wrong;
}

json_t *contract_without_rules(const json_t *rules, const json_t *names) {
    json_t *list, *result, *copy = json_deep_copy(rules), *unwanted = json_object();
    const char *key;
    for (size_t i = 0; i < json_array_size(names); i++)
        json_object_set_new(unwanted, json_string_value(json_array_get(names, i)), json_true());
    json_object_foreach(copy, key, list) {
        for (size_t i = json_array_size(list); i--;)
            if (json_object_get(unwanted, text_of(json_array_get(list, i), "name")))
                json_array_remove(list, i);
    }
    contract_read(CONTRACT_RULES, copy, &result);
    json_decref(unwanted);
    json_decref(copy);
    return result;
}

bool contract_has_rule_of_type(const json_t *rules, const char *type) {
    json_t *list;
    const char *key;
    json_object_foreach((json_t *)rules, key, list) {
        for (size_t i = 0; i < json_array_size(list); i++)
            if (!strcmp(text_of(json_array_get(list, i), "type") ?: "", type)) return true;
    }
    return false;
}

/* ---- the guid ---- */

static void add_values(const json_t *x, bool with_keys, struct strbuf *out) {
    json_t *value;
    const char *key;
    if (json_is_string(x)) strbuf_adds(out, json_string_value(x));
    if (json_is_true(x)) strbuf_adds(out, "\1");
    for (size_t i = 0; i < json_array_size(x); i++) add_values(json_array_get(x, i), false, out);
    json_object_foreach((json_t *)x, key, value) {
        if (with_keys) strbuf_adds(out, key);
        add_values(value, true, out); /* an object that is a member is a map */
    }
}

void contract_digest_input(const json_t *x, struct strbuf *out) {
    if (!x) return;
    strbuf_adds(out, "\1");
    add_values(x, false, out);
}
