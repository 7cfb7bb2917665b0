/* The records and fields in the canonical text of an Avro schema, where a name has no dots and a namespace is
 * written wherever it changes. */
#include <string.h>

#include "data/formats/tagger.h"

static void visit(struct tagger *t, const char *space, const struct jvalue *record,
                  const struct jvalue *field) {
    for (unsigned alias = 0; alias <= (*space ? TAGGER_ALIAS : 0); alias += TAGGER_ALIAS) {
        if (!alias) tagger_enter(t, space);
        tagger_enter(t, jvalue_get(record, "name")->text);
        if (field) tagger_enter(t, jvalue_get(field, "name")->text);
        tagger_visit_object(t, alias | (field ? TAGGER_FIELD : TAGGER_RECORD), field ? field : record);
        tagger_leave(t, 0);
    }
}

static void walk(struct tagger *t, const struct jvalue *type, const char *space) {
    for (uint32_t i = 0; i < jvalue_count(type); i++) walk(t, &type->items[i], space);

    const struct jvalue *kind = jvalue_get(type, "type"), *own = jvalue_get(type, "namespace");
    if (!kind) return;
    if (!strcmp(kind->text, "array")) walk(t, jvalue_get(type, "items"), space);
    if (!strcmp(kind->text, "map")) walk(t, jvalue_get(type, "values"), space);
    if (strcmp(kind->text, "record") != 0 && strcmp(kind->text, "error") != 0) return;
    if (own) space = own->text;
    visit(t, space, type, NULL);

    const struct jvalue *fields = jvalue_get(type, "fields"), *field;
    for (size_t i = 0; (field = jvalue_item(fields, i)); i++) {
        visit(t, space, type, field);
        walk(t, jvalue_get(field, "type"), space);
    }
}

void avro_walk_tags(struct tagger *t, const struct jvalue *type) { walk(t, type, ""); }
