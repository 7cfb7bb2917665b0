/* Whether one file can read what another writes. Messages are matched by name and fields by number, with the
 * verdicts and the names of Confluent's registry. Beyond those, whatever makes a reader refuse a record is a
 * conflict: a field that becomes required, a required enum that loses a constant, a group that becomes a
 * message, an extension that changes its type.
 *
 * Pairs of messages wait in a list and are compared once each, so recursive types need no stack. */
#include <stdio.h>

#include "base/hashmap.h"
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"

enum { CONFLICTS_MAX = 1000, WORK_MAX = 1 << 24 /* fields and constants */ };

struct pair {
    const struct pb_message *reader, *writer;
};

struct comparison {
    const struct pb_file *reader, *writer;
    const struct schema_conflicts *to;
    const char *readers, *writers; /* "new" and "old", or the reverse */
    struct pb_build lists;
    struct pb_list pairs;
    struct hashmap seen;
    int64_t work;
    int conflicts;
};

/* Without the package */
static const char *local_name(const struct pb_message *m) {
    size_t package = strlen(m->file->top.full_name);
    return m->full_name + package + (package && m->parent);
}

/* The path is that of m, then `within` (a oneof or a type) and f's number, where they are given. */
static void __attribute__((format(printf, 6, 7)))
conflict(struct comparison *c, const char *rule, const struct pb_message *m, const char *within,
         const struct pb_field *f, const char *format, ...) {
    if (++c->conflicts > CONFLICTS_MAX || !c->to->tell) return;
    struct strbuf path;
    strbuf_init(&path, 3 * (size_t)PB_NAME_MAX);
    strbuf_addf(&path, "#/%s", local_name(m));
    for (size_t i = 0; i < path.len; i++)
        if (path.s[i] == '.') path.s[i] = '/';
    if (within) strbuf_addf(&path, "%s%s", m->parent ? "/" : "", within);
    if (f) strbuf_addf(&path, "/%d", f->number);
    char text[1000];
    int n = f ? snprintf(text, sizeof text, "The field '%.200s' (number %d) of %.200s ", f->name, f->number,
                         m->full_name)
              : 0;
    va_list args;
    va_start(args, format);
    vsnprintf(text + n, sizeof text - (size_t)n, format, args);
    va_end(args);
    c->to->tell(c->to->context, &(struct schema_conflict){rule, strbuf_str(&path), text});
    strbuf_free(&path);
}

static void compare_later(struct comparison *c, const struct pb_message *reader,
                          const struct pb_message *writer) {
    struct pair wanted = {reader, writer}, *pair;
    if (reader == writer || hashmap_get(&c->seen, &wanted, sizeof wanted)) return;
    if (!(pair = pb_add(&c->lists, &c->pairs, sizeof *pair))) return;
    *pair = wanted;
    hashmap_put(&c->seen, pair, sizeof *pair, pair);
}

/* ---- fields ---- */

/* Scalars that can read each other have the same one. */
static enum pb_type family(enum pb_type type) {
    switch (type) {
    case PB_SINT32: return PB_SINT64;
    case PB_BYTES: return PB_STRING;
    case PB_SFIXED32: return PB_FIXED32;
    case PB_SFIXED64: return PB_FIXED64;
    default: return type != PB_SINT64 && pb_wire_of(type) == PB_VARINT ? PB_INT64 : type;
    }
}

static const char *kind(const struct pb_field *f) {
    return !f->message                 ? "a scalar"
           : pb_is_map(f)              ? "a map"
           : f->wire == PB_START_GROUP ? "a group"
                                       : "a message";
}

static const char *type_of(const struct pb_field *f) {
    return f->message       ? f->message->full_name
           : f->enumeration ? f->enumeration->full_name
                            : pb_type_name(f->type);
}

static const char *label_of(const struct pb_field *f) {
    return f->is_required ? "required" : f->label == PB_REPEATED ? "repeated" : "optional";
}

/* Where a conflict is reported. */
struct place {
    const struct pb_message *m;
    const struct pb_field *f;
};

static bool differ(struct comparison *c, const char *rule, struct place at, const char *what,
                   const char *readers, const char *writers) {
    conflict(c, rule, at.m, at.f->oneof ? at.f->oneof->name : NULL, at.f,
             "%s %.200s in the %s schema, but %.200s in the %s schema", what, readers, c->readers, writers,
             c->writers);
    return false;
}

static bool compare_types(struct comparison *c, struct place at, const struct pb_field *r,
                          const struct pb_field *w) {
    if (strcmp(kind(r), kind(w))) return differ(c, "FIELD_KIND_CHANGED", at, "is", kind(r), kind(w));
    if (!r->message || !w->message)
        return family(r->type) == family(w->type) ||
               differ(c, "FIELD_SCALAR_KIND_CHANGED", at, "has the type", type_of(r), type_of(w));
    if (pb_is_map(r))
        return compare_types(c, at, r->message->by_number.at[0], w->message->by_number.at[0]) &&
               compare_types(c, at, r->message->by_number.at[1], w->message->by_number.at[1]);
    if (strcmp(local_name(r->message), local_name(w->message)))
        return differ(c, "FIELD_NAMED_TYPE_CHANGED", at, "has the type", type_of(r), type_of(w));
    compare_later(c, r->message, w->message);
    return true;
}

/* Whether every value of w counts as a value of r, which is a closed enum. */
static bool knows_all_constants(struct comparison *c, const struct pb_field *r, const struct pb_field *w) {
    if (w->type == PB_BOOL) return pb_find_constant(r->enumeration, 0) && pb_find_constant(r->enumeration, 1);
    if (!w->enumeration || !w->enumeration->closed) return false;
    if ((c->work -= w->enumeration->constants.count) < 0) return true; /* reported as too complex */
    PB_EACH (const struct pb_constant, k, w->enumeration->constants)
        if (!pb_find_constant(r->enumeration, k->number)) return false;
    return true;
}

static void compare_fields(struct comparison *c, const struct pb_message *m, const struct pb_field *r,
                           const struct pb_field *w) {
    struct place at = {m, r};
    if (!compare_types(c, at, r, w)) return;
    if (!r->message && !pb_is_text(r) && r->label && w->label && r->label != w->label)
        differ(c, "FIELD_NUMERIC_LABEL_CHANGED", at, "is", label_of(r), label_of(w));
    else if (r->is_required && !w->is_required)
        differ(c, "REQUIRED_FIELD_ADDED", at, "is", label_of(r), label_of(w));
    else if (r->is_required && r->enumeration && r->enumeration->closed && !knows_all_constants(c, r, w))
        conflict(c, "ENUM_CONST_REMOVED", m, NULL, r,
                 "is required, and its enum in the %s schema lacks values that the %s schema allows",
                 c->readers, c->writers);
}

/* ---- oneofs ---- */

/* Fields that a writer can set together must not exclude each other in the reader. */
static void compare_reader_oneof(struct comparison *c, struct pair p, const struct pb_oneof *o) {
    const struct pb_field *first = NULL, *other = NULL;
    int outside = 0;
    PB_EACH (const struct pb_field, r, o->fields) {
        const struct pb_field *w = pb_find_number(c->writer, p.writer, r->number);
        if (!w) continue;
        outside += !w->oneof;
        if (!first)
            first = w;
        else if (!w->oneof || w->oneof != first->oneof)
            other = w;
    }
    if (other)
        conflict(c, outside > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF",
                 p.reader, o->name, NULL,
                 "The fields '%.200s' and '%.200s' of %.200s can both be set in the %s schema, but are in "
                 "the oneof '%.200s' in the %s schema",
                 first->name, other->name, p.reader->full_name, c->writers, o->name, c->readers);
}

/* A oneof may go as a whole. If a part of it goes, a reader cannot tell "not set" from "set to that part". */
static void compare_writer_oneof(struct comparison *c, struct pair p, const struct pb_oneof *o,
                                 bool name_stays) {
    bool stays = name_stays;
    PB_EACH (const struct pb_field, w, o->fields)
        stays = stays || pb_find_number(c->reader, p.reader, w->number);
    PB_EACH (const struct pb_field, w, o->fields)
        if (stays && !pb_find_number(c->reader, p.reader, w->number))
            conflict(c, "ONEOF_FIELD_REMOVED", p.writer, o->name, w,
                     "is in the oneof '%.200s' in the %s schema, but is missing in the %s schema", o->name,
                     c->writers, c->readers);
}

/* ---- messages ---- */

static void compare_messages(struct comparison *c, struct pair p) {
    c->work -= 1 + p.reader->fields.count + p.writer->fields.count + p.reader->messages.count +
               p.writer->messages.count;
    PB_EACH (const struct pb_oneof, o, p.reader->oneofs) compare_reader_oneof(c, p, o);
    struct pb_list oneofs = pb_sorted(&c->lists, &p.reader->oneofs, pb_by_name);
    PB_EACH (const struct pb_oneof, o, p.writer->oneofs)
        compare_writer_oneof(c, p, o, pb_find_name(&oneofs, o->name));
    PB_EACH (const struct pb_field, r, p.reader->by_number) {
        const struct pb_field *w = pb_find_number(c->writer, p.writer, r->number);
        if (w)
            compare_fields(c, p.reader, r, w);
        else if (r->is_required)
            differ(c, "REQUIRED_FIELD_ADDED", (struct place){p.reader, r}, "is", "required", "missing");
    }
    PB_EACH (const struct pb_field, w, p.writer->by_number) {
        const struct pb_field *r = pb_find_number(c->reader, p.reader, w->number);
        if (r && r->extendee) compare_fields(c, p.reader, r, w);
        if (!r && w->is_required)
            differ(c, "REQUIRED_FIELD_REMOVED", (struct place){p.writer, w}, "is", "missing", "required");
    }
    struct pb_list types = pb_sorted(&c->lists, &p.reader->messages, pb_by_name);
    PB_EACH (const struct pb_message, w, p.writer->messages) {
        if (w->implied || w->is_map_entry) continue;
        const struct pb_message *r = pb_find_name(&types, w->name);
        if (r)
            compare_later(c, r, w);
        else
            conflict(c, "MESSAGE_REMOVED", w, NULL, NULL,
                     "The message %.200s of the %s schema is missing in the %s schema", w->full_name,
                     c->writers, c->readers);
    }
}

static void compare_extensions(struct comparison *c) {
    PB_EACH (const struct pb_field, r, c->reader->extensions) {
        const struct pb_field *w = pb_find_extension(c->writer, r->extendee, r->number);
        if (w && w != r) compare_fields(c, r->extendee, r, w);
    }
}

bool pb_reads(const struct schema *reader, const struct schema *writer, const struct schema_conflicts *to) {
    struct arena arena;
    struct schema_problem why;
    arena_init(&arena, PB_MEMORY_MAX / 4);
    struct comparison comparison = {pb_file_of(reader),
                                    pb_file_of(writer),
                                    to,
                                    to->reader_is_new ? "new" : "old",
                                    to->reader_is_new ? "old" : "new",
                                    {.arena = &arena, .why = &why},
                                    .work = WORK_MAX},
                      *c = &comparison;
    const struct pb_message *r = &c->reader->top, *w = &c->writer->top;
    hashmap_init(&c->seen, (uintptr_t)reader);
    if (strcmp(r->full_name, w->full_name))
        conflict(c, "PACKAGE_CHANGED", r, NULL, NULL,
                 "The package is '%.200s' in the %s schema, but '%.200s' in the %s schema", r->full_name,
                 c->readers, w->full_name, c->writers);
    compare_later(c, r, w);
    compare_extensions(c);
    for (int32_t i = 0; i < c->pairs.count && c->work >= 0 && !c->lists.err; i++)
        compare_messages(c, *(struct pair *)c->pairs.at[i]);
    if (!c->conflicts && (c->work < 0 || c->lists.err))
        conflict(c, "SCHEMA_TOO_COMPLEX", r, NULL, NULL,
                 "The schemas have too many pairs of messages to compare");
    hashmap_free(&c->seen);
    arena_free(&arena);
    return !c->conflicts;
}
