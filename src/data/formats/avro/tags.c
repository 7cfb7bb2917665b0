/* The records and fields in the canonical text of an Avro schema, where a name has no dots and a namespace is
 * written wherever it changes. */
#include <string.h>

#include "data/formats/tagger.h"

static void visit(struct tagger *t, const char *space, struct tree *record, struct tree *field) {
    for (unsigned alias = 0; alias <= (*space ? TAGGER_ALIAS : 0); alias += TAGGER_ALIAS) {
        if (!alias) tagger_enter(t, space);
        tagger_enter(t, tree_get(record, "name")->text);
        if (field) tagger_enter(t, tree_get(field, "name")->text);
        tagger_visit_object(t, alias | (field ? TAGGER_FIELD : TAGGER_RECORD), field ? field : record);
        tagger_leave(t, 0);
    }
}

static void walk(struct tagger *t, struct tree *type, const char *space) {
    if (type->kind == TREE_ARRAY)
        for (struct tree *branch = type->first; branch; branch = branch->next) walk(t, branch, space);
    const struct tree *kind = tree_get(type, "type"), *own = tree_get(type, "namespace");
    if (!kind) return;
    if (!strcmp(kind->text, "array")) walk(t, tree_get(type, "items"), space);
    if (!strcmp(kind->text, "map")) walk(t, tree_get(type, "values"), space);
    if (strcmp(kind->text, "record") != 0 && strcmp(kind->text, "error") != 0) return;
    if (own) space = own->text;
    visit(t, space, type, NULL);
    for (struct tree *field = tree_get(type, "fields")->first; field; field = field->next) {
        visit(t, space, type, field);
        walk(t, tree_get(field, "type"), space);
    }
}

void avro_walk_tags(struct tagger *t, struct tree *type) { walk(t, type, ""); }
