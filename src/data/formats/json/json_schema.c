/* The life of a document, its texts, and its data. Data is JSON text, so decoding and encoding only remove
 * blanks from a value that fits. */
#include "data/formats/json/json_schema.h"

#include <stdlib.h>

#include "base/json/json.h"
#include "base/err.h"
#include "base/sort.h"
#include "data/formats/json/model.h"

enum { SCHEMA_MEMORY_MAX = 192 << 20, DATA_MEMORY_MAX = 128 << 20, DATA_INLINE = 4096 };

/* A check may take steps in proportion to the data and to the schema, but not to their product. A step is
 * about as much work as applying one node to one value. */
enum { STEPS_ALWAYS = 10000, STEPS_PER_BYTE = 64, STEPS_PER_WEIGHT = 16, STEPS_BRIEF = 100000 };

static const struct document *document_of(const struct schema *s) { return (const struct document *)s; }

static void free_document(struct schema *s) {
    struct document *d = (struct document *)s;
    const struct hashmap_entry *e;
    for (size_t at = 0; (e = hashmap_next(&d->patterns, &at));) pattern_free(e->value);
    for (size_t i = 0; i < d->reference_count; i++) schema_release(d->references[i].schema);
    hashmap_free(&d->nodes);
    hashmap_free(&d->resources);
    hashmap_free(&d->anchors);
    hashmap_free(&d->patterns);
    arena_free(&d->arena);
    free(d);
}

static bool hold_references(struct document *d, const struct schema_source *source) {
    d->references = arena_calloc(&d->arena, source->reference_count, sizeof *d->references);
    if (!d->references) return false;
    for (; d->reference_count < source->reference_count; d->reference_count++) {
        const struct schema_reference *r = &source->references[d->reference_count];
        const char *name = arena_strndup(&d->arena, r->name, strlen(r->name));
        if (!name) return false;
        d->references[d->reference_count] = (struct schema_reference){name, schema_hold(r->schema)};
    }
    sort_by(d->references, d->reference_count, name);
    return true;
}

static int parse(const struct schema_source *source, struct schema **out, struct schema_problem *why) {
    struct document *d = calloc(1, sizeof *d);
    if (!d) return schema_refuse(why, OE_NOMEM, "out of memory");
    arena_init(&d->arena, SCHEMA_MEMORY_MAX);
    /* It is hard to choose names that collide under a seed that depends on those names. */
    uint64_t seed = hash_bytes(source->text, source->len, 0);
    hashmap_init(&d->resources, seed);
    hashmap_init(&d->anchors, seed);
    hashmap_init(&d->patterns, seed);
    hashmap_init(&d->nodes, seed);
    const char *text = arena_strndup(&d->arena, source->len ? source->text : "", source->len);
    int err = text && hold_references(d, source)
                  ? jvalue_parse(text, source->len, &d->arena, &d->json, why->text)
                  : schema_refuse(why, OE_NOMEM, "out of memory");
    if (!err) err = document_load(d, source->stored, why);
    if (err)
        free_document(&d->schema);
    else
        *out = &d->schema;
    return err;
}

static size_t size(const struct schema *s) {
    const struct document *d = document_of(s);
    size_t slots = d->nodes.cap + d->resources.cap + d->anchors.cap + d->patterns.cap;
    return sizeof *d + d->arena.used + d->pattern_bytes + slots * sizeof(struct hashmap_entry);
}

/* The document and then its references, each of them once. `printed` maps a document to its place in
 * `out`. */
static void print_meaning(const struct document *d, size_t origin, struct hashmap *printed,
                          struct strbuf *out) {
    size_t place = out->len - origin + 1;
    hashmap_put(printed, &d->root, sizeof(struct node *), (void *)place); // NOLINT(performance-no-int-to-ptr)
    jvalue_print(&d->json, JPRINT_BY_VALUE, out);
    for (size_t i = 0; i < d->reference_count; i++) {
        const struct document *other = document_of(d->references[i].schema);
        json_quote(out, d->references[i].name, strlen(d->references[i].name), ESCAPES_DEFAULT);
        size_t before = (size_t)hashmap_get(printed, &other->root, sizeof(struct node *));
        strbuf_addf(out, "(%zu ", before);
        if (!before) print_meaning(other, origin, printed, out);
        strbuf_adds(out, ")");
    }
}

static void print(const struct schema *s, enum schema_form form, struct strbuf *out) {
    if (form != FORM_MEANING) {
        jvalue_print(&document_of(s)->json, form == FORM_NORMALIZED ? JPRINT_SORTED : JPRINT_AS_WRITTEN, out);
        return;
    }
    struct hashmap printed;
    hashmap_init(&printed, 0);
    print_meaning(document_of(s), out->len, &printed, out);
    hashmap_free(&printed);
}

/* A schema reads its own data, even if it is too complex to compare. */
static bool reads(const struct schema *reader, const struct schema *writer,
                  const struct schema_conflicts *to) {
    struct strbuf a, b;
    strbuf_init(&a, SCHEMA_MEMORY_MAX);
    strbuf_init(&b, SCHEMA_MEMORY_MAX);
    print(reader, FORM_MEANING, &a);
    print(writer, FORM_MEANING, &b);
    bool same = strbuf_ok(&a) && strbuf_ok(&b) && !strcmp(strbuf_str(&a), strbuf_str(&b));
    strbuf_free(&a);
    strbuf_free(&b);
    return same || document_reads(document_of(reader), document_of(writer), to);
}

static bool name(const struct schema *s, const struct message_indexes *message, struct strbuf *out) {
    const struct jvalue *title = jvalue_get(&document_of(s)->json, "title");
    if (!title || title->kind != J_STRING || !title->len) return false;
    strbuf_add(out, title->text, title->len);
    return true;
}

/* Parses and checks the data. That needs all fields, whichever are wanted. */
static int read_tree(const struct schema *s, const struct schema_data *data, const struct field_set *wanted,
                     struct arena *arena, struct jvalue *out, struct schema_problem *why) {
    const struct document *d = document_of(s);
    struct jvalue_rules rules = {.unique_names = true};
    int err = jvalue_parse_with((const char *)data->bytes, data->len, rules, arena, out, why->text);
    if (err) return err;

    int64_t steps = STEPS_ALWAYS + STEPS_PER_BYTE * (int64_t)data->len + STEPS_PER_WEIGHT * d->weight;
    struct budget budget = budget_of(data->briefly && steps > STEPS_BRIEF ? STEPS_BRIEF : steps);
    err = node_validate(d->root, out, &budget, why);
    budget_free(&budget);
    return err;
}

/* Checks the data, and prints it unless out is NULL. */
static int pass(const struct schema *s, const struct schema_data *data, struct strbuf *out,
                struct schema_problem *why) {
    uint64_t memory[DATA_INLINE / sizeof(uint64_t)];
    struct arena arena;
    struct jvalue value;
    arena_init_with(&arena, memory, sizeof memory, DATA_MEMORY_MAX);
    int err = read_tree(s, data, NULL, &arena, &value, why);
    if (!err && out) {
        jvalue_print(&value, JPRINT_AS_WRITTEN, out);
        if (!strbuf_ok(out)) err = schema_refuse(why, OE_LIMIT, "the value is too large");
    }
    arena_free(&arena);
    return err;
}

static int check(const struct schema *s, const struct schema_data *data, struct schema_problem *why) {
    return pass(s, data, NULL, why);
}

static int decode(const struct schema *s, const struct schema_data *data, enum json_style style,
                  const struct field_set *wanted, struct strbuf *out, struct schema_problem *why) {
    return pass(s, data, out, why);
}

const struct format json_schema_format = {.parse = parse,
                                          .free = free_document,
                                          .size = size,
                                          .print = print,
                                          .reads = reads,
                                          .name = name,
                                          .check = check,
                                          .decode = decode,
                                          .encode = pass,
                                          .read_tree = read_tree};
