/* Turns a schema's text into types, in four steps:
 *
 *   1. Collect the names that the references define, over all levels. A schema that is reached twice counts
 *      once.
 *   2. Build the types in scratch memory. This finds the mistakes, and the size.
 *   3. Build them again in one allocation of that size, because a registry keeps many small schemas.
 *   4. Check what needs all types: names that were never defined or defined twice, depth, defaults.
 *
 * As in Java since Avro 1.12, a name may be used before its definition, and may be defined again with the
 * same structure. */
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/hashmap.h"
#include "data/formats/avro/logical.h"
#include "data/formats/avro/program.h"
#include "data/formats/avro/json.h"
#include "data/formats/avro/types.h"

enum {
    NAME_MAX_BYTES = 4096,
    PROGRAM_WORDS = 2048,    /* and as many bytes as the text has */
    DEFAULT_STEPS = 1 << 20, /* for all defaults together, and DEFAULT_STEPS_PER_BYTE of text */
    DEFAULT_STEPS_PER_BYTE = 4,
};

struct builder {
    const struct schema_source *source;
    struct hashmap referenced; /* full name: type */
    struct schema_problem *why;
    int error;
    struct strbuf text; /* for whatever is being put together */
    /* The state of one build: */
    struct avro_schema *schema;
    size_t size;
    struct hashmap own;                                /* full name: type */
    const struct avro_type *optional[AVRO_PRIMITIVES]; /* ["null", primitive], which most fields can share */
    const struct avro_type *record;                    /* the place, for messages */
    const char *field;
};

static const struct avro_notes no_notes, null_by_default = {.default_value = "null"};

#define PRIMITIVE(KIND, NAME)                                                                                \
    [KIND] = {.kind = (KIND), .name = (NAME), .short_name = (NAME), .notes = &no_notes}
static const struct avro_type primitives[AVRO_PRIMITIVES] = {
    PRIMITIVE(AVRO_NULL, "null"),   PRIMITIVE(AVRO_BOOLEAN, "boolean"), PRIMITIVE(AVRO_INT, "int"),
    PRIMITIVE(AVRO_LONG, "long"),   PRIMITIVE(AVRO_FLOAT, "float"),     PRIMITIVE(AVRO_DOUBLE, "double"),
    PRIMITIVE(AVRO_BYTES, "bytes"), PRIMITIVE(AVRO_STRING, "string"),
};

/* Keeps the first error, and returns NULL. */
__attribute__((format(printf, 3, 4))) static void *refuse(struct builder *b, int error, const char *format,
                                                          ...) {
    if (b->error) return NULL;
    char text[2 * sizeof b->why->text];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (b->field)
        b->error = schema_refuse(b->why, error, "field '%s' of %s: %s", b->field, b->record->name, text);
    else if (b->record)
        b->error = schema_refuse(b->why, error, "record %s: %s", b->record->name, text);
    else
        b->error = schema_refuse(b->why, error, "%s", text);
    return NULL;
}

static void *too_large(struct builder *b) { return refuse(b, OE_LIMIT, "the schema takes too much memory"); }

static void *too_deep(struct builder *b) {
    return refuse(b, OE_LIMIT, "types are nested more than %d deep", SCHEMA_DEPTH_MAX);
}

static void *allocate(struct builder *b, size_t count, size_t size) {
    void *p = arena_calloc(&b->schema->arena, count, size);
    b->size += (count * size + 7) & ~(size_t)7;
    return p ? p : too_large(b);
}

static const char *keep(struct builder *b, const char *text, size_t len) {
    char *copy = allocate(b, len + 1, 1);
    return copy ? memcpy(copy, text, len) : NULL;
}

/* Moves b->text into the schema. */
static const char *keep_text(struct builder *b) {
    const char *kept = strbuf_ok(&b->text) ? keep(b, strbuf_str(&b->text), b->text.len) : too_large(b);
    strbuf_reset(&b->text);
    return kept;
}

static const char *keep_json(struct builder *b, const struct jvalue *json) {
    if (!json) return NULL;

    struct json j = {b->text, .escapes = ESCAPES_JACKSON};
    avro_json_write(&j, json, false);
    b->text = j.out;
    return keep_text(b);
}

/* ---- names ---- */

static const struct jvalue *string_at(const struct jvalue *json, const char *key) {
    const struct jvalue *value = jvalue_get(json, key);
    return jvalue_is(value, J_STRING) ? value : NULL;
}

/* What even a stored schema's names must be. */
static bool usable_name(struct builder *b, const struct jvalue *name, const char *what) {
    if (!jvalue_is(name, J_STRING)) return refuse(b, OE_MALFORMED, "%s must be a string", what);
    if (name->len > NAME_MAX_BYTES)
        return refuse(b, OE_LIMIT, "%s is longer than %d bytes", what, NAME_MAX_BYTES);
    return strlen(name->text) == name->len || refuse(b, OE_MALFORMED, "%s has a NUL character", what);
}

/* dots: it may be several names with a dot between each two. */
static bool valid_name(struct builder *b, const char *name, bool dots) {
    if (b->source->stored) return true;
    bool first = true;
    const char *p = name;
    for (; *p; first = *p++ == '.') {
        bool letter = *p == '_' || ((*p | 0x20) >= 'a' && (*p | 0x20) <= 'z');
        if (!letter && (first || !((*p >= '0' && *p <= '9') || (dots && *p == '.')))) break;
    }
    return (!*p && !first) ||
           refuse(b, OE_MALFORMED, "'%s' is not a valid name: use A-Z, a-z, 0-9 and _, but no digit first",
                  name);
}

/* Appends the full name to b->text. */
static void qualify(struct builder *b, const char *name, const char *space, size_t space_len) {
    const char *dot = strrchr(name, '.');
    if (!dot && space_len) {
        strbuf_add(&b->text, space, space_len);
        strbuf_add(&b->text, ".", 1);
    }
    strbuf_adds(&b->text, dot == name ? name + 1 : name);
}

/* Likewise, in the namespace of the enclosing record. */
static void qualify_here(struct builder *b, const char *name) {
    qualify(b, name, b->record ? b->record->name : "", b->record ? avro_space_len(b->record) : 0);
}

static struct avro_type *known(const struct builder *b, const char *name) {
    struct avro_type *t = hashmap_get(&b->referenced, name, strlen(name));
    return t ? t : hashmap_get(&b->own, name, strlen(name));
}

static struct avro_type *new_type(struct builder *b, enum avro_kind kind, const char *name) {
    struct avro_type *t = name ? allocate(b, 1, sizeof *t) : NULL;
    if (!t) return NULL;
    const char *dot = strrchr(name, '.');
    *t = (struct avro_type){.kind = kind,
                            .name = name,
                            .short_name = dot ? dot + 1 : name,
                            .notes = &no_notes,
                            .owner = b->schema,
                            .next = b->schema->types};
    return b->schema->types = t;
}

/* A type without a definition, for the name in b->text. */
static struct avro_type *declare(struct builder *b) {
    struct avro_type *t = new_type(b, AVRO_UNDEFINED, keep_text(b));
    if (t && !known(b, t->name)) hashmap_put(&b->own, t->name, strlen(t->name), t);
    return t;
}

static const struct avro_type *use_name(struct builder *b, const struct jvalue *name) {
    if (!usable_name(b, name, "a type's name")) return NULL;
    enum avro_kind kind = avro_kind_named(name->text);
    if (kind < AVRO_RECORD) return &primitives[kind];
    b->schema->dotted |= name->text[0] == '.';
    qualify_here(b, name->text);
    const struct avro_type *t = known(b, strbuf_str(&b->text));
    if (!t) t = known(b, name->text); /* one without a namespace */
    if (!t) return declare(b);
    strbuf_reset(&b->text);
    return t;
}

static struct avro_type *define(struct builder *b, const struct jvalue *json) {
    const struct jvalue *name = jvalue_get(json, "name"), *space = string_at(json, "namespace");
    if (!usable_name(b, name, "the \"name\" of a record, enum or fixed")) return NULL;
    if (space && !usable_name(b, space, "a namespace")) return NULL;
    if (space)
        qualify(b, name->text, space->text, space->len);
    else
        qualify_here(b, name->text);
    const char *full = strbuf_str(&b->text);
    if (!valid_name(b, full, true)) return NULL;
    if (avro_kind_named(full) < AVRO_RECORD)
        return refuse(b, OE_MALFORMED, "'%s' is a primitive type, and cannot be defined", full);
    struct avro_type *t = known(b, full);
    if (!t || t->kind != AVRO_UNDEFINED) return declare(b);
    strbuf_reset(&b->text);
    return t;
}

/* ---- notes ---- */

/* Removes the repeats, and keeps the order. */
static uint32_t distinct(const char **names, uint32_t count) {
    struct hashmap seen;
    hashmap_init(&seen, (uintptr_t)&seen);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++)
        if (!hashmap_put(&seen, names[i], strlen(names[i]), &seen)) names[kept++] = names[i];
    hashmap_free(&seen);
    return kept;
}

/* The parameter `of` is the named type that has the aliases, or NULL for a field. */
static void read_aliases(struct builder *b, const struct jvalue *list, const struct avro_type *of,
                         struct avro_notes *notes) {
    if (list->kind != J_ARRAY) {
        refuse(b, OE_MALFORMED, "\"aliases\" must be an array of strings");
        return;
    }
    if (!(notes->aliases = allocate(b, list->len, sizeof(char *)))) return;

    for (uint32_t i = 0; i < list->len; i++) {
        const struct jvalue *alias = &list->items[i];
        if (!usable_name(b, alias, "an alias")) return;
        if (of)
            qualify(b, alias->text, of->name, avro_space_len(of));
        else
            strbuf_adds(&b->text, alias->text);
        if (!(notes->aliases[i] = keep_text(b))) return;
    }
    notes->alias_count = distinct(notes->aliases, list->len);
}

/* words: between blanks, " a b ". */
static bool among(const struct jvalue *name, const char *words) {
    char word[16];
    if (name->len + 3 > sizeof word || strcspn(name->text, " ") != name->len) return false;
    snprintf(word, sizeof word, " %.13s ", name->text);
    return strstr(words, word) != NULL;
}

static const char *read_properties(struct builder *b, const struct jvalue *json, const char *reserved) {
    struct json j = {b->text, .escapes = ESCAPES_JACKSON};
    const struct jmember *m;
    for (size_t i = 0; (m = jvalue_member_at(json, i)); i++) {
        if (among(&m->name, reserved)) continue;
        if (!j.out.len) json_open(&j, '{');
        avro_json_write_member(&j, m, false);
    }
    if (j.out.len) json_close(&j, '}');

    b->text = j.out;
    return b->text.len ? keep_text(b) : NULL;
}

static const struct avro_notes *keep_notes(struct builder *b, const struct avro_notes *notes) {
    if (b->error) return NULL;
    if (!notes->doc && !notes->order && !notes->properties && !notes->alias_count) {
        if (!notes->default_value) return &no_notes;
        if (notes->default_value == null_by_default.default_value) return &null_by_default;
    }
    struct avro_notes *kept = allocate(b, 1, sizeof *kept);
    if (kept) *kept = *notes;
    return kept;
}

static const struct avro_type *annotate(struct builder *b, struct avro_type *t, const struct jvalue *json) {
    static const char reserved[] =
        " default doc fields items name namespace size symbols values type aliases ";
    struct avro_notes notes = {0};
    notes.properties = read_properties(b, json, t->kind == AVRO_ENUM ? reserved : strchr(reserved + 1, ' '));
    if (avro_named(t)) {
        const struct jvalue *aliases = jvalue_get(json, "aliases");
        notes.doc = keep_json(b, string_at(json, "doc"));
        if (aliases) read_aliases(b, aliases, t, &notes);
    }
    const struct jvalue *symbol = t->kind == AVRO_ENUM ? string_at(json, "default") : NULL;
    if (symbol && !avro_find(t, symbol->text, symbol->len))
        return refuse(b, OE_MALFORMED, "the default '%s' is not a symbol of %s", symbol->text, t->name);
    notes.default_value = keep_json(b, symbol);
    logical_recognize(t, json);
    return (t->notes = keep_notes(b, &notes)) ? t : NULL;
}

static const char *read_default(struct builder *b, const struct jvalue *value, const struct avro_type *t) {
    if (jvalue_is(value, J_NULL)) return null_by_default.default_value;
    if (jvalue_is(value, J_STRING) && (t->kind == AVRO_FLOAT || t->kind == AVRO_DOUBLE)) {
        char *end; /* Java takes a number in quotes here */
        double real = strtod(value->text, &end);
        if (value->len && end == value->text + value->len && isfinite(real)) {
            avro_print_real(real, REAL_DOUBLE, &b->text);
            return keep_text(b);
        }
    }
    return keep_json(b, value);
}

static const char *read_order(struct builder *b, const struct jvalue *order) {
    const char *word = !order ? "ascending" : order->kind == J_STRING ? order->text : "";
    if (!strcasecmp(word, "descending")) return "\"descending\"";
    if (!strcasecmp(word, "ignore")) return "\"ignore\"";
    if (!strcasecmp(word, "ascending")) return NULL;
    return refuse(b, OE_MALFORMED, "\"order\" must be ascending, descending or ignore");
}

/* ---- types ---- */

static const struct avro_type *read_type(struct builder *b, const struct jvalue *json, int depth);

static bool make_members(struct builder *b, struct avro_type *t, uint32_t count) {
    if (!(t->members = allocate(b, count, sizeof *t->members))) return false;
    t->count = count;
    for (uint32_t i = 0; i < count; i++) t->members[i].notes = &no_notes;
    return true;
}

static int compare_members(const void *a, const void *b, void *members) {
    const struct avro_member *m = members;
    return strcmp(m[*(const uint32_t *)a].name, m[*(const uint32_t *)b].name);
}

/* Prepares avro_find, and refuses a name that two members have. */
static bool sort_members(struct builder *b, struct avro_type *t, const char *what) {
    uint32_t *order = calloc(t->count + 1, sizeof *order);
    if (!order) return too_large(b);
    for (uint32_t i = 0; i < t->count; i++) order[i] = i;
    qsort_r(order, t->count, sizeof *order, compare_members, t->members);
    for (uint32_t i = 0; i < t->count; i++) {
        t->members[i].sorted = order[i];
        t->members[i].name_len = (uint16_t)strlen(t->members[i].name);
        if (i && !compare_members(&order[i - 1], &order[i], t->members))
            refuse(b, OE_MALFORMED, "the %s '%s' is there twice", what, t->members[order[i]].name);
    }
    free(order);
    return !b->error;
}

static const char *read_member_name(struct builder *b, const struct jvalue *name, const char *what) {
    return usable_name(b, name, what) && valid_name(b, name->text, false) ? keep(b, name->text, name->len)
                                                                          : NULL;
}

static bool read_field(struct builder *b, const struct jvalue *json, struct avro_member *field, int depth) {
    const struct jvalue *type = jvalue_get(json, "type"), *aliases = jvalue_get(json, "aliases");
    if (!(field->name = read_member_name(b, jvalue_get(json, "name"), "the \"name\" of a field")))
        return false;
    b->field = field->name;
    if (!type) return refuse(b, OE_MALFORMED, "\"type\" is missing");
    if (!(field->type = read_type(b, type, depth))) return false;
    struct avro_notes notes = {0};
    notes.doc = keep_json(b, string_at(json, "doc"));
    notes.default_value = read_default(b, jvalue_get(json, "default"), field->type);
    notes.order = read_order(b, jvalue_get(json, "order"));
    notes.properties = read_properties(b, json, " default doc name order type aliases ");
    if (aliases) read_aliases(b, aliases, NULL, &notes);
    b->field = NULL;
    return (field->notes = keep_notes(b, &notes)) != NULL;
}

static bool read_fields(struct builder *b, struct avro_type *t, const struct jvalue *list, int depth) {
    const struct avro_type *outer = b->record;
    const char *outer_field = b->field;
    b->record = t;
    b->field = NULL;
    if (!jvalue_is(list, J_ARRAY)) return refuse(b, OE_MALFORMED, "\"fields\" must be an array");
    if (!make_members(b, t, list->len)) return false;

    for (uint32_t i = 0; i < list->len; i++)
        if (!read_field(b, &list->items[i], &t->members[i], depth)) return false;
    bool ok = sort_members(b, t, "field");
    b->record = outer;
    b->field = outer_field;
    return ok;
}

static bool read_symbols(struct builder *b, struct avro_type *t, const struct jvalue *list) {
    if (!jvalue_is(list, J_ARRAY))
        return refuse(b, OE_MALFORMED, "the \"symbols\" of %s must be an array", t->name);
    if (!make_members(b, t, list->len)) return false;

    for (uint32_t i = 0; i < list->len; i++)
        if (!(t->members[i].name = read_member_name(b, &list->items[i], "a symbol"))) return false;
    return sort_members(b, t, "symbol");
}

static bool read_size(struct builder *b, struct avro_type *t, const struct jvalue *json) {
    int64_t size;
    if (!jvalue_integer(json, 0, INT32_MAX, &size))
        return refuse(b, OE_MALFORMED, "the \"size\" of %s must be a number of bytes", t->name);
    t->count = (uint32_t)size;
    return true;
}

static bool read_items(struct builder *b, struct avro_type *t, const struct jvalue *json, int depth) {
    const char *key = t->kind == AVRO_ARRAY ? "items" : "values";
    const struct jvalue *items = jvalue_get(json, key);
    if (!items) return refuse(b, OE_MALFORMED, "the %s has no \"%s\"", t->name, key);
    if (!make_members(b, t, 1)) return false;
    t->members->name = key;
    return (t->members->type = read_type(b, items, depth)) != NULL;
}

/* Where the union is kept if it is ["null", primitive]; otherwise NULL. */
static const struct avro_type **shared_union(struct builder *b, const struct jvalue *json) {
    const char *second = jvalue_text(jvalue_item(json, 1));
    if (json->len != 2 || !second || !kstr_is(jvalue_kstr(&json->items[0]), "null")) return NULL;

    enum avro_kind kind = avro_kind_named(second);
    return kind < AVRO_RECORD ? &b->optional[kind] : NULL;
}

static const struct avro_type *read_union(struct builder *b, const struct jvalue *json, int depth) {
    const struct avro_type **shared = shared_union(b, json);
    if (shared && *shared != NULL) return *shared;
    struct avro_type *t = new_type(b, AVRO_UNION, avro_kind_name(AVRO_UNION));
    if (!t || !make_members(b, t, json->len)) return NULL;

    for (uint32_t i = 0; i < json->len; i++) {
        const struct jvalue *item = &json->items[i];
        struct avro_member *branch = &t->members[i];
        if (item->kind == J_ARRAY) return refuse(b, OE_MALFORMED, "a union cannot hold another union");
        if (!(branch->type = read_type(b, item, depth))) return NULL;
        branch->name = branch->type->name;
    }
    if (shared) *shared = t;
    return sort_members(b, t, "union's type") ? t : NULL;
}

/* depth: of the types around it. */
static const struct avro_type *read_type(struct builder *b, const struct jvalue *json, int depth) {
    if (json->kind == J_STRING) return use_name(b, json);
    if (json->kind == J_ARRAY) return read_union(b, json, depth);
    if (json->kind != J_OBJECT)
        return refuse(b, OE_MALFORMED, "a type is a name, an object or an array, not %s",
                      avro_json_kind(json));
    const struct jvalue *word = jvalue_get(json, "type");
    if (!usable_name(b, word, "the \"type\" of an object")) return NULL;
    bool is_error = !strcmp(word->text, "error");
    enum avro_kind kind = is_error ? AVRO_RECORD : avro_kind_named(word->text);
    if (kind >= AVRO_UNION || (kind < AVRO_RECORD && json->len == 1)) return use_name(b, word);
    bool named = kind >= AVRO_RECORD && kind <= AVRO_FIXED;
    struct avro_type *t = named ? define(b, json) : new_type(b, kind, avro_kind_name(kind));
    if (!t) return NULL;
    t->kind = kind;
    t->is_error = is_error;
    if (kind >= AVRO_RECORD && depth == SCHEMA_DEPTH_MAX) return too_deep(b);
    bool ok = kind == AVRO_RECORD  ? read_fields(b, t, jvalue_get(json, "fields"), depth + 1)
              : kind == AVRO_ENUM  ? read_symbols(b, t, jvalue_get(json, "symbols"))
              : kind == AVRO_FIXED ? read_size(b, t, jvalue_get(json, "size"))
                                   : kind < AVRO_RECORD || read_items(b, t, json, depth + 1);
    return ok ? annotate(b, t, json) : NULL;
}

/* ---- what needs all types ---- */

static bool same_text(const char *a, const char *b) { return a && b ? !strcmp(a, b) : a == b; }

/* Named types inside them are compared by name only: each has a comparison of its own. */
static bool same_structure(const struct avro_type *a, const struct avro_type *b) {
    if (a->kind != b->kind || a->count != b->count || a->logical != b->logical || a->scale != b->scale)
        return false;
    for (uint32_t i = 0; a->members && i < a->count; i++) {
        const struct avro_member *x = &a->members[i], *y = &b->members[i];
        if (!same_text(x->name, y->name) || !same_text(x->notes->default_value, y->notes->default_value))
            return false;
        if (!x->type) continue;
        if (!same_text(x->type->name, y->type->name) || x->type->kind != y->type->kind) return false;
        if (!avro_named(x->type) && !same_structure(x->type, y->type)) return false;
    }
    return true;
}

static bool within_depth(const struct avro_type *t, int depth, struct hashmap *seen) {
    if (t->kind < AVRO_RECORD) return true;
    if (avro_named(t) && hashmap_put(seen, t->name, strlen(t->name), seen)) return true;
    if (t->kind != AVRO_UNION && depth++ == SCHEMA_DEPTH_MAX) return false;
    for (uint32_t i = 0; t->members && t->kind != AVRO_ENUM && i < t->count; i++)
        if (!within_depth(t->members[i].type, depth, seen)) return false;
    return true;
}

static void check_default(struct builder *b, struct avro_member *field, int64_t *steps) {
    struct schema_problem why;
    int err = avro_judge_default(field, false, steps, &why);
    field->default_fits = !err;
    if (!err || b->source->stored) return;
    if (err == OE_MALFORMED) err = avro_judge_default(field, true, steps, &why);
    b->field = field->name;
    if (err) refuse(b, err, "invalid default: %s", why.text);
}

/* Links the members to their kinds, once every name has one. */
static void check_names(struct builder *b) {
    for (struct avro_type *t = b->schema->types; t; t = t->next) {
        if (t->kind != AVRO_UNDEFINED) continue;
        refuse(b, OE_MALFORMED, "the type '%s' is not defined, here or in a reference", t->name);
        return;
    }
    b->schema->root.kind = b->schema->root.type->kind;
    for (struct avro_type *t = b->schema->types; t; t = t->next) {
        const struct avro_type *first = avro_named(t) ? known(b, t->name) : t;
        if (first != t && !same_structure(first, t))
            refuse(b, OE_MALFORMED, "the type '%s' is defined twice, in different ways", t->name);
        for (uint32_t i = 0; t->members && t->kind != AVRO_ENUM && i < t->count; i++)
            t->members[i].kind = t->members[i].type->kind;
    }
}

static void finish(struct builder *b) {
    check_names(b);
    if (b->error) return;
    struct hashmap seen;
    hashmap_init(&seen, (uintptr_t)&seen);
    if (!within_depth(b->schema->root.type, 0, &seen)) too_deep(b);
    hashmap_free(&seen);
    int64_t steps = DEFAULT_STEPS + DEFAULT_STEPS_PER_BYTE * (int64_t)b->source->len;
    for (struct avro_type *t = b->schema->types; t; t = t->next) {
        b->record = t;
        for (uint32_t i = 0; t->kind == AVRO_RECORD && i < t->count && !b->error; i++)
            if (t->members[i].notes->default_value) check_default(b, &t->members[i], &steps);
    }
}

/* ---- references ---- */

static void collect(struct builder *b, struct avro_schema *s, struct hashmap *visited) {
    /* The key is the address of the schema's arena, which the arena holds. */
    if (hashmap_put(visited, &s->arena.first, sizeof s->arena.first, s)) return;
    for (size_t i = 0; i < s->reference_count; i++) collect(b, s->references[i], visited);
    for (struct avro_type *t = s->types; t; t = t->next) {
        if (!avro_named(t)) continue;
        const struct avro_type *first = known(b, t->name);
        if (!first)
            hashmap_put(&b->referenced, t->name, strlen(t->name), t);
        else if (!same_structure(first, t))
            refuse(b, OE_MALFORMED, "the references define the type '%s' in two different ways", t->name);
    }
}

static void collect_references(struct builder *b) {
    struct hashmap visited;
    hashmap_init(&visited, (uintptr_t)&visited);
    for (size_t i = 0; i < b->source->reference_count; i++) {
        struct avro_schema *r = (struct avro_schema *)b->source->references[i].schema;
        if (r->levels == SCHEMA_DEPTH_MAX)
            refuse(b, OE_LIMIT, "references go more than %d levels deep", SCHEMA_DEPTH_MAX);
        collect(b, r, &visited);
    }
    hashmap_free(&visited);
}

static void hold_references(struct avro_schema *s, const struct schema_source *source) {
    for (; s->reference_count < source->reference_count; s->reference_count++) {
        struct avro_schema *r =
            (struct avro_schema *)schema_hold(source->references[s->reference_count].schema);
        s->references[s->reference_count] = r;
        s->dotted |= r->dotted;
        if (s->levels <= r->levels) s->levels = r->levels + 1;
    }
}

/* ---- the whole ---- */

void avro_free(struct schema *s) {
    struct avro_schema *a = (struct avro_schema *)s;
    if (!a) return;
    for (size_t i = 0; i < a->reference_count; i++) schema_release(&a->references[i]->base);
    free(a->program);
    arena_free(&a->arena);
    free(a);
}

/* Replaces b->schema by a new one, with room for as much as the one before took. */
static void build(struct builder *b, const struct jvalue *json) {
    hashmap_free(&b->own);
    memset(b->optional, 0, sizeof b->optional);
    avro_free((struct schema *)b->schema);
    struct avro_schema *s = b->schema = malloc(sizeof *s + b->size);
    if (!s) {
        refuse(b, OE_NOMEM, "there is no memory for the schema");
        return;
    }
    *s = (struct avro_schema){.root = {.name = "", .notes = &no_notes}};
    arena_init_with(&s->arena, s + 1, b->size, TREE_BYTES_MAX);
    s->references = allocate(b, b->source->reference_count, sizeof(struct avro_schema *));
    s->root.type = read_type(b, json, 0);
}

int avro_parse(const struct schema_source *source, struct schema **out, struct schema_problem *why) {
    struct builder b = {.source = source, .why = why};
    struct arena scratch;
    struct jvalue json;
    arena_init(&scratch, TREE_BYTES_MAX);
    strbuf_init(&b.text, TREE_BYTES_MAX);
    hashmap_init(&b.referenced, (uintptr_t)&b);
    hashmap_init(&b.own, (uintptr_t)&b);
    b.error = avro_json_parse_schema(source->text, source->len, &scratch, &json, why);
    if (!b.error) collect_references(&b);
    for (int pass = 0; pass < 2 && !b.error; pass++) build(&b, &json);
    arena_free(&scratch);
    if (!b.error) finish(&b);
    if (b.error)
        avro_free((struct schema *)b.schema);
    else {
        hold_references(b.schema, source);
        b.schema->program =
            program_compile(b.schema->root.type, PROGRAM_WORDS + source->len / 4, &b.schema->program_words);
        *out = &b.schema->base;
    }
    hashmap_free(&b.own);
    hashmap_free(&b.referenced);
    strbuf_free(&b.text);
    return b.error;
}
