/* Finds and changes tags with one walk (data/formats/tagger.h). Changes wait in a map under their paths, so
 * the time grows with the schema plus the changes, not with their product. */
#include "data/formats/tags.h"

#include <string.h>

#include "base/err.h"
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

void tagger_visit_object(struct tagger *t, unsigned place, struct tree *object) {
    struct schema_tag *tags = NULL, **last = &tags;
    struct tree *list = tree_get(object, ATTRIBUTE), **at = &object->first;
    if (object->kind != TREE_OBJECT) return;
    for (const struct tree *x = list && list->kind == TREE_ARRAY ? list->first : NULL; x; x = x->next)
        if (x->text) last = tagger_append(t, last, x->text);
    if (!tagger_visit(t, place, &tags)) return;
    while (*at != list) at = &(*at)->next;
    struct tree *rest = list ? list->next : NULL;
    *at = rest;
    if (!tags || !(list = tagger_new(t, sizeof *list))) return;
    *list = (struct tree){TREE_ARRAY, .key = ATTRIBUTE, .key_len = sizeof ATTRIBUTE - 1, .next = rest};
    *at = list;
    for (at = &list->first; tags && (*at = tagger_new(t, sizeof **at)); tags = tags->next, at = &(*at)->next)
        **at = (struct tree){TREE_STRING, (uint32_t)strlen(tags->name), tags->name};
}

/* So that they are printed with all their digits. */
static void keep_numbers(struct tree *x) {
    if (x->kind == TREE_REAL) x->kind = TREE_INTEGER;
    for (struct tree *child = x->first; child; child = child->next) keep_numbers(child);
}

static int walk_tree(struct tagger *t, const struct schema *s, const struct strbuf *text, struct strbuf *out,
                     struct schema_problem *why) {
    struct arena memory;
    struct tree *root;
    arena_init(&memory, TREE_BYTES_MAX);
    int err = tree_parse(text->s, text->len, TREE_DATA, &memory, &root, why);
    if (!err) (s->type == SCHEMA_AVRO ? avro_walk_tags : json_walk_tags)(t, root);
    if (!err && out) {
        keep_numbers(root);
        tree_print(root, out);
    }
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
