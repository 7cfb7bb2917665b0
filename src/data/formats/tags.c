/* Finds and changes tags with one walk (data/formats/tagger.h). Changes wait in a map under their paths, so
 * the time grows with the schema plus the changes, not with their product. */
#include "data/formats/tags.h"

#include <string.h>

#include "base/err.h"
#include "data/formats/avro/json.h"
#include "data/formats/format.h"
#include "data/formats/tagger.h"

#define ATTRIBUTE "confluent:tags"

enum { PATH_BYTES_MAX = 8200 }; /* a record's name and a field's */

/* The changes under one path, in their order. */
struct change {
    struct change *next, *last;
    const struct schema_tags *tags;
};

void *tagger_new(struct tagger *t, size_t size) {
    void *p = arena_calloc(t->memory, 1, size);
    t->is_full |= !p;
    return p;
}

static const char *copy(struct tagger *t, const char *text) {
    char *to = tagger_new(t, strlen(text) + 1);
    return to ? memcpy(to, text, strlen(text) + 1) : "";
}

size_t tagger_enter(struct tagger *t, const char *step) {
    size_t before = t->path.len;
    if (before) strbuf_adds(&t->path, ".");
    strbuf_adds(&t->path, step);
    return before;
}

void tagger_leave(struct tagger *t, size_t before) {
    if (t->path.s) t->path.s[t->path.len = before] = '\0';
}

struct schema_tag **tagger_append(struct tagger *t, struct schema_tag **last, const char *name) {
    struct schema_tag *tag = tagger_new(t, sizeof *tag);
    if (!tag) return last;
    tag->name = copy(t, name);
    *last = tag;
    return &tag->next;
}

/* Appends those that are not among `seen`, and adds them to it. last NULL: only the latter. */
static struct schema_tag **append_new(struct tagger *t, struct schema_tag **last,
                                      const struct schema_tag *tag, struct hashmap *seen) {
    for (; tag; tag = tag->next)
        if (!hashmap_put(seen, tag->name, strlen(tag->name), t) && last)
            last = tagger_append(t, last, tag->name);
    return last;
}

static bool are_same(const struct schema_tag *a, const struct schema_tag *b) {
    for (; a && b; a = a->next, b = b->next)
        if (strcmp(a->name, b->name) != 0) return false;
    return !a && !b;
}

/* A field's key includes the NUL after its path. */
static size_t key_len(const char *path, bool is_field) { return strlen(path) + is_field; }

bool tagger_visit(struct tagger *t, unsigned place, struct schema_tag **tags) {
    const char *path = strbuf_str(&t->path);
    bool is_field = place & TAGGER_FIELD;
    if (!strbuf_ok(&t->path) || t->is_full) return false;
    const struct change *changes =
        t->changes.count ? hashmap_del(&t->changes, path, key_len(path, is_field)) : NULL;
    if (!changes && (!t->last || !*tags || place & TAGGER_ALIAS)) return false;
    struct schema_tag *first = NULL, **last = &first;
    struct hashmap seen;
    hashmap_init(&seen, t->changes.seed);
    for (const struct change *c = changes; c; c = c->next)
        if (c->tags->removes) append_new(t, NULL, c->tags->first, &seen);
    last = append_new(t, last, *tags, &seen);
    for (const struct change *c = changes; c; c = c->next) last = append_new(t, last, c->tags->first, &seen);
    hashmap_free(&seen);
    bool differ = !are_same(*tags, first);
    *tags = first;
    if (t->last && (*t->last = tagger_new(t, sizeof **t->last))) {
        **t->last = (struct schema_tags){.path = copy(t, path), .is_field = is_field, .first = first};
        t->last = &(*t->last)->next;
    }
    return changes && differ;
}

const char *tagger_scalar_text(const struct jvalue *v) {
    static const char words[][6] = {[J_NULL] = "null", [J_FALSE] = "false", [J_TRUE] = "true"};
    if (!v || v->kind == J_ARRAY || v->kind == J_OBJECT) return NULL;
    return v->kind == J_NUMBER || v->kind == J_STRING ? v->text : words[v->kind];
}

/* The object with these tags in place of its own. NULL: the arena is full. */
static const struct jvalue *with_tags(struct tagger *t, const struct jvalue *object,
                                      const struct schema_tag *tags) {
    uint32_t count = 0;
    for (const struct schema_tag *tag = tags; tag; tag = tag->next) count++;
    struct jvalue *names = tagger_new(t, count * sizeof *names);
    struct jmember *members = tagger_new(t, object->len * sizeof *members);
    if (!names || !members) return NULL;

    for (uint32_t i = 0; tags; tags = tags->next) names[i++] = jvalue_string(tags->name);
    if (count)
        return jvalue_with(object, ATTRIBUTE, (struct jvalue){J_ARRAY, count, .items = names}, t->memory);

    size_t kept = 0;
    const struct jmember *m;
    for (size_t i = 0; (m = jvalue_member_at(object, i)); i++)
        if (!kstr_is(jvalue_kstr(&m->name), ATTRIBUTE)) members[kept++] = *m;
    return jvalue_object(members, kept, t->memory);
}

void tagger_visit_object(struct tagger *t, unsigned place, const struct jvalue *object) {
    if (object->kind != J_OBJECT) return;

    struct schema_tag *tags = NULL, **last = &tags;
    const struct jvalue *list = jvalue_get(object, ATTRIBUTE);
    for (uint32_t i = 0; i < jvalue_count(list); i++) {
        const char *name = tagger_scalar_text(&list->items[i]);
        if (name) last = tagger_append(t, last, name);
    }
    if (!tagger_visit(t, place, &tags)) return;

    const struct jvalue *changed = with_tags(t, object, tags);
    t->is_full |= !changed;
    if (changed) *(struct jvalue *)object = *changed; /* nobody but this walk has the tree */
}

static int walk_tree(struct tagger *t, const struct schema *s, const struct strbuf *text, struct strbuf *out,
                     struct schema_problem *why) {
    struct arena memory;
    struct jvalue root;
    arena_init(&memory, TREE_BYTES_MAX);
    int err = avro_json_parse(text->s, text->len, &memory, &root, why);
    if (!err) (s->type == SCHEMA_AVRO ? avro_walk_tags : json_walk_tags)(t, &root);
    if (!err && out) jvalue_print(&root, JPRINT_AS_WRITTEN, out);
    arena_free(&memory);
    return err;
}

static int walk(struct tagger *t, const struct schema *s, enum schema_form form, struct strbuf *out,
                struct schema_problem *why) {
    struct strbuf text;
    int err = 0;
    strbuf_init(&t->path, PATH_BYTES_MAX);
    strbuf_init(&text, SCHEMA_TEXT_MAX + 1);
    schema_print(s, form, &text);
    if (strbuf_ok(&text))
        err = (s->type == SCHEMA_PROTOBUF ? pb_walk_tags : walk_tree)(t, s, &text, out, why);
    if (!err && (!strbuf_ok(&text) || !strbuf_ok(&t->path) || t->is_full || (out && !strbuf_ok(out))))
        err = schema_refuse(why, OE_LIMIT, "the schema is too large for tags, or a path in it too long");
    strbuf_free(&text);
    strbuf_free(&t->path);
    return err;
}

int schema_find_tags(const struct schema *s, bool resolved, struct arena *memory, struct schema_tags **found,
                     struct schema_problem *why) {
    struct tagger t = {memory, .last = found};
    *found = NULL;
    hashmap_init(&t.changes, (uintptr_t)&t);
    return walk(&t, s, resolved ? FORM_RESOLVED : FORM_CANONICAL, NULL, why);
}

int schema_retag(const struct schema *s, const struct schema_tags *changes, struct strbuf *out,
                 struct schema_problem *why) {
    struct arena memory;
    struct tagger t = {&memory};
    struct change *c;
    arena_init(&memory, TREE_BYTES_MAX);
    hashmap_init(&t.changes, (uintptr_t)&t);
    for (; changes && (c = tagger_new(&t, sizeof *c)); changes = changes->next) {
        const char *path = changes->path + (*changes->path == '.');
        struct change *first = hashmap_get(&t.changes, path, key_len(path, changes->is_field));
        *c = (struct change){NULL, c, changes};
        if (first)
            first->last = first->last->next = c;
        else
            hashmap_put(&t.changes, path, key_len(path, changes->is_field), c);
    }
    int err = walk(&t, s, FORM_CANONICAL, out, why);
    const struct hashmap_entry *left = hashmap_next(&t.changes, &(size_t){0});
    if (!err && left)
        err = schema_refuse(why, OE_MALFORMED, "No matching path '%.300s' found in the schema",
                            (const char *)left->key);
    hashmap_free(&t.changes);
    arena_free(&memory);
    return err;
}
