/* What a format provides to data/formats/schema.c. Each function is described in data/formats/schema.h. */
#ifndef OTTLA_DATA_FORMATS_FORMAT_H
#define OTTLA_DATA_FORMATS_FORMAT_H

#include "data/formats/fields.h"
#include "data/formats/schema.h"

_Static_assert((int)DATA_DEPTH_MAX == JVALUE_DEPTH_MAX, "JSON is nested as deeply as other data");
_Static_assert(sizeof(struct schema_problem) >= JVALUE_WHY, "the JSON reader writes into a problem's text");

struct format {
    /* The text is within SCHEMA_TEXT_MAX, and the references are of this format. The caller fills in the
     * result's `struct schema`. */
    int (*parse)(const struct schema_source *source, struct schema **out, struct schema_problem *why);
    void (*free)(struct schema *s);
    size_t (*size)(const struct schema *s);
    void (*print)(const struct schema *s, enum schema_form form, struct strbuf *out);
    /* Both are of this format. */
    bool (*reads)(const struct schema *reader, const struct schema *writer,
                  const struct schema_conflicts *to);
    bool (*name)(const struct schema *s, const struct message_indexes *message, struct strbuf *out);
    int (*check)(const struct schema *s, const struct schema_data *data, struct schema_problem *why);
    /* It may leave out the fields that are not wanted. */
    int (*decode)(const struct schema *s, const struct schema_data *data, enum json_style style,
                  const struct field_set *wanted, struct strbuf *out, struct schema_problem *why);
    int (*encode)(const struct schema *s, const struct schema_data *json, struct strbuf *out,
                  struct schema_problem *why);
    struct schema_shortcut (*shortcut)(const struct schema *s); /* may be NULL */
    /* For schema_read_fields, if the format can build the tree without writing JSON; or NULL. */
    int (*read_tree)(const struct schema *s, const struct schema_data *data, const struct field_set *wanted,
                     struct arena *arena, struct jvalue *out, struct schema_problem *why);
};

const struct format *format_of(const struct schema *s);

/* Writes the line, cut at a whole character if it is too long, and returns `error`. */
int schema_refuse(struct schema_problem *why, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
