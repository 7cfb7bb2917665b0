/* A walk over a schema's records and fields, which finds their tags or changes them. Each format walks a
 * private copy of its schema, and data/formats/tags.c does the rest. */
#ifndef OTTLA_DATA_FORMATS_TAGGER_H
#define OTTLA_DATA_FORMATS_TAGGER_H

#include "base/hashmap.h"
#include "base/json/value.h"
#include "data/formats/tags.h"

struct tagger {
    struct arena *memory;
    struct strbuf path;        /* the walk's current position; the walk fails if this gets too long */
    struct schema_tags **last; /* where the next find goes; NULL: the walk makes changes */
    struct hashmap changes;    /* those that are not made yet */
    bool is_full;              /* the arena is */
};

enum tagger_place {
    TAGGER_RECORD = 0,
    TAGGER_FIELD = 1,
    TAGGER_ALIAS = 2, /* another path of something that is found under its usual one */
};

/* Cleared memory; NULL: the walk has failed, but the caller may continue. */
void *tagger_new(struct tagger *t, size_t size);
/* Appends ".step" to the path. Returns what tagger_leave needs to go back. */
size_t tagger_enter(struct tagger *t, const char *step);
void tagger_leave(struct tagger *t, size_t before);
/* Puts a copy of the name at *last, and returns the list's new end. */
struct schema_tag **tagger_append(struct tagger *t, struct schema_tag **last, const char *name);
/* Visits the element that the path names. true: *tags has changed, and the format must store it. */
bool tagger_visit(struct tagger *t, unsigned place, struct schema_tag **tags);
/* The same for an object of Avro or JSON Schema; it reads and stores the tags itself. That gives the
 * object other members: pointers to those that it had must not be used afterwards. */
void tagger_visit_object(struct tagger *t, unsigned place, const struct jvalue *object);
/* A string, or another scalar as it is written. NULL: v is, or it is an array or an object. */
const char *tagger_scalar_text(const struct jvalue *v);

/* The formats' walks. */
void avro_walk_tags(struct tagger *t, const struct jvalue *type);
void json_walk_tags(struct tagger *t, const struct jvalue *schema);
/* Prints the result unless out is NULL. */
int pb_walk_tags(struct tagger *t, const struct schema *s, const struct strbuf *text, struct strbuf *out,
                 struct schema_problem *why);

#endif
