/* What load.c and references.c share while they turn one document into nodes. */
#ifndef OTTLA_DATA_FORMATS_JSON_LOADER_H
#define OTTLA_DATA_FORMATS_JSON_LOADER_H

#include "data/formats/json/model.h"

/* A reference that is resolved when all addresses and anchors are known. */
struct pending_ref {
    struct pending_ref *next;
    struct node *from;
    const struct jvalue *text;
    bool dynamic;
};

struct loader {
    struct document *document;
    struct pending_ref *pending_refs;
    int64_t steps;
    int depth, error;
    bool stored; /* see struct schema_source */
    struct schema_problem *why;
};

/* ---- load.c ---- */

/* Keeps the first error, and returns false. */
bool loader_refuse(struct loader *l, int error, const struct jplace *place, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Cleared, in the document's arena. NULL after an error, like the next. */
void *loader_alloc(struct loader *l, size_t count, size_t size);
struct node *loader_node(struct loader *l, const struct jvalue *json, struct resource *in,
                         const struct jplace *place);
/* The draft whose meta-schema has this address, or -1. */
int draft_named(const struct jvalue *uri);

/* ---- references.c ---- */

/* Notes the node's address and anchors, and gives it its resource. in: NULL at the document's top. */
bool loader_identify(struct loader *l, struct node *n, struct resource *in, const struct jplace *place);
/* Resolves the references, refuses circles, and fills in what nodes learn from each other. */
void loader_resolve_refs(struct loader *l);

#endif
