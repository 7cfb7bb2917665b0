/* A schema's texts. All have the layout of Java's Schema.toString(): attributes in a fixed order, a namespace
 * only where it changes, a named type defined at its first use. They differ in two ways:
 *
 *               a referenced type is   properties, aliases and the keys in defaults are
 *   canonical   a name                 in the author's order
 *   normalized  a name                 sorted
 *   resolved    defined                in the author's order
 *   meaning     defined                sorted */
#include <math.h>
#include <string.h>

#include "base/hashmap.h"
#include "base/sort.h"
#include "data/formats/avro/json.h"
#include "data/formats/avro/types.h"

struct printer {
    const struct avro_schema *schema;
    bool resolve, sort, dotted;
    struct hashmap defined; /* full names */
    struct arena scratch;
    struct json json;
};

static void add_string(struct printer *p, const char *text) { json_text(&p->json, NULL, text); }

/* json: the value, or NULL for none. */
static void add_attribute(struct printer *p, const char *key, const char *json) {
    if (json) json_raw(&p->json, key, json);
}

static void open_list(struct printer *p, const char *key) { json_open_member(&p->json, key, '['); }

/* Whether the first `len` bytes of a full name are the namespace of `in`, which may be NULL. */
static bool in_space(const char *name, size_t len, const struct avro_type *in) {
    return len == (in ? avro_space_len(in) : 0) && (!len || !memcmp(name, in->name, len));
}

/* The shortest name that means `full` within the type `in`. dotted: write ".name" for one without a
 * namespace. */
static void add_name(struct printer *p, const char *full, const struct avro_type *in, bool dotted) {
    const char *dot = strrchr(full, '.');
    bool here = in_space(full, dot ? (size_t)(dot - full) : 0, in);
    if (dot && here && avro_kind_named(dot + 1) == AVRO_UNDEFINED)
        add_string(p, dot + 1);
    else if (dot || here || !dotted)
        add_string(p, full);
    else {
        const char *name = arena_printf(&p->scratch, ".%s", full);
        p->json.out.failed |= !name;
        if (name) add_string(p, name);
    }
}

/* *out is valid until the next call. false: the output has failed. */
static bool parse_again(struct printer *p, const char *json, struct jvalue *out) {
    struct schema_problem why;
    arena_reset(&p->scratch);
    if (!avro_json_parse(json, strlen(json), &p->scratch, out, &why)) return true;

    p->json.out.failed = true;
    return false;
}

/* The parameter `of` is the type that has the properties, or NULL for a field. */
static void add_properties(struct printer *p, const char *json, const struct avro_type *of) {
    if (!json) return;
    if (!p->sort) {
        strbuf_add(json_begin_value(&p->json, NULL), json + 1, strlen(json) - 2); /* without the braces */
        return;
    }

    struct jvalue object;
    if (!parse_again(p, json, &object)) return;

    /* Confluent puts those of a logical type first. */
    static const char leading[][12] = {"logicalType", "precision", "scale"};
    const struct jmember *first[3] = {NULL};
    int count = !of || !of->logical ? 0 : of->logical != LOGICAL_DECIMAL ? 1 : of->scale ? 3 : 2;
    for (int i = 0; i < count; i++) {
        struct jvalue name = jvalue_string(leading[i]);
        first[i] = jvalue_member(&object, &name);
        avro_json_write_member(&p->json, first[i], true);
    }

    for (const struct jmember *m = object.members; m < object.members + object.len; m++)
        if (m != first[0] && m != first[1] && m != first[2]) avro_json_write_member(&p->json, m, true);
}

/* The parameter `of` is the type that has the aliases, or NULL for a field. */
static void add_aliases(struct printer *p, const struct avro_notes *notes, const struct avro_type *of) {
    if (!notes->alias_count) return;
    arena_reset(&p->scratch);
    const char **names = arena_memdup(&p->scratch, notes->aliases, notes->alias_count * sizeof *names);
    p->json.out.failed |= !names;
    if (!names) return;
    if (p->sort) sort_values(names, notes->alias_count);

    open_list(p, "aliases");
    for (uint32_t i = 0; i < notes->alias_count; i++) {
        if (of)
            add_name(p, names[i], of, true);
        else
            add_string(p, names[i]);
    }
    json_close(&p->json, ']');
}

static void add_default(struct printer *p, const struct avro_member *field) {
    const char *json = field->notes->default_value;
    if (!json || !p->sort) {
        add_attribute(p, "default", json);
        return;
    }

    struct jvalue value;
    if (!parse_again(p, json, &value)) return;

    const struct avro_type *t = field->type;
    int kind = t->kind == AVRO_UNION && t->count ? t->members->kind : t->kind;
    bool is_real = value.kind == J_NUMBER && (kind == AVRO_FLOAT || kind == AVRO_DOUBLE);
    json_key(&p->json, "default");
    if (is_real && isfinite(jvalue_real(&value)))
        avro_print_real(jvalue_real(&value), REAL_DOUBLE, json_begin_value(&p->json, NULL));
    else
        avro_json_write(&p->json, &value, true);
}

static void add_type(struct printer *p, const struct avro_type *t, const struct avro_type *in);

static void add_fields(struct printer *p, const struct avro_type *t) {
    open_list(p, "fields");
    for (uint32_t i = 0; i < t->count; i++) {
        const struct avro_member *field = &t->members[i];
        json_open(&p->json, '{');
        json_text(&p->json, "name", field->name);
        json_key(&p->json, "type");
        add_type(p, field->type, t);
        add_attribute(p, "doc", field->notes->doc);
        add_default(p, field);
        add_attribute(p, "order", field->notes->order);
        add_aliases(p, field->notes, NULL);
        add_properties(p, field->notes->properties, NULL);
        json_close(&p->json, '}');
    }
    json_close(&p->json, ']');
}

static void add_definition(struct printer *p, const struct avro_type *t, const struct avro_type *in) {
    json_text(&p->json, "name", t->short_name);
    if (!in_space(t->name, avro_space_len(t), in))
        json_str(&p->json, "namespace", (struct kstr){t->name, (int32_t)avro_space_len(t)});
    const char *doc = t->notes->doc;
    add_attribute(p, "doc", p->sort && doc && !strcmp(doc, "\"\"") ? NULL : doc);
    if (t->kind == AVRO_RECORD) add_fields(p, t);
    if (t->kind == AVRO_FIXED) json_int(&p->json, "size", t->count);
    if (t->kind != AVRO_ENUM) return;

    open_list(p, "symbols");
    for (uint32_t i = 0; i < t->count; i++) add_string(p, t->members[i].name);
    json_close(&p->json, ']');
    add_attribute(p, "default", t->notes->default_value);
}

/* in: the enclosing record, or NULL. */
static void add_type(struct printer *p, const struct avro_type *t, const struct avro_type *in) {
    if (t->kind == AVRO_UNION) {
        json_open(&p->json, '[');
        for (uint32_t i = 0; i < t->count; i++) add_type(p, t->members[i].type, in);
        json_close(&p->json, ']');
    } else if (t->kind < AVRO_RECORD && !t->notes->properties)
        add_string(p, t->name);
    else if (avro_named(t) && ((!p->resolve && t->owner != p->schema) ||
                               hashmap_put(&p->defined, t->name, strlen(t->name), p)))
        add_name(p, t->name, in, p->dotted);
    else {
        json_open(&p->json, '{');
        json_text(&p->json, "type", t->is_error && !p->sort ? "error" : avro_kind_name(t->kind));
        if (avro_named(t))
            add_definition(p, t, in);
        else if (t->members) {
            json_key(&p->json, t->members->name);
            add_type(p, t->members->type, in);
        }
        add_properties(p, t->notes->properties, t);
        add_aliases(p, t->notes, t);
        json_close(&p->json, '}');
    }
}

void avro_print(const struct schema *s, enum schema_form form, struct strbuf *out) {
    struct printer p = {.schema = avro_of(s),
                        .resolve = form == FORM_RESOLVED || form == FORM_MEANING,
                        .sort = form == FORM_NORMALIZED || form == FORM_MEANING,
                        .dotted = form == FORM_MEANING || avro_of(s)->dotted,
                        .json = {*out, .escapes = ESCAPES_JACKSON}};
    hashmap_init(&p.defined, (uintptr_t)&p);
    arena_init(&p.scratch, TREE_BYTES_MAX);
    add_type(&p, p.schema->root.type, NULL);
    *out = p.json.out;
    arena_free(&p.scratch);
    hashmap_free(&p.defined);
}
