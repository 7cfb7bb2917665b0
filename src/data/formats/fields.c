/* A format either builds the tree itself (Avro, JSON Schema), or writes the wanted fields as JSON, which is
 * read back. So only the decoders know what a logical or well-known type looks like. */
#include "data/formats/fields.h"

#include "base/err.h"
#include "base/search.h"
#include "data/formats/format.h"

enum { TREE_DEPTH_MAX = 4 * DATA_DEPTH_MAX }; /* a nested value may take several levels as JSON */

/* Where the name is, or would be. */
static int place_of(const struct field_set *set, const struct jvalue *name, bool *found) {
    int place = lower_bound(i, set->n, jvalue_order(&set->at[i], name) < 0);
    *found = place < set->n && !jvalue_order(&set->at[place], name);
    return place;
}

void field_set_add(struct field_set *set, const char *name, size_t len) {
    struct jvalue added = {J_STRING, (uint32_t)len, .text = name};
    bool found;
    int at = place_of(set, &added, &found);
    if (!found) vec_insert(set, at, added);
}

bool field_set_has(const struct field_set *set, const char *name) {
    if (set->all) return true;

    struct jvalue wanted = jvalue_string(name);
    bool found;
    place_of(set, &wanted, &found);
    return found;
}

int schema_read_fields(const struct schema *s, const struct schema_data *data, const struct field_set *wanted,
                       struct arena *arena, struct jvalue *out, struct schema_problem *why) {
    const struct format *format = format_of(s);
    if (format->read_tree) return format->read_tree(s, data, wanted, arena, out, why);

    struct strbuf json;
    strbuf_init(&json, FIELDS_TEXT_MAX);
    int err = format->decode(s, data, JSON_PLAIN, wanted, &json, why);
    const char *text = err ? NULL : arena_memdup(arena, json.s, json.len);
    if (!strbuf_ok(&json) || (!err && !text)) err = schema_refuse(why, OE_LIMIT, "as JSON it is too large");

    struct jvalue_rules rules = {.depth_max = TREE_DEPTH_MAX};
    if (!err) err = jvalue_parse_with(text, json.len, rules, arena, out, why->text);
    strbuf_free(&json);
    return err;
}
