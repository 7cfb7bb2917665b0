/* The rules of the language that the grammar cannot express. They are protoc's, without three that neither
 * Confluent's registry nor the Java library has, so that schemas in use break them: two enums of one scope
 * may have constants of the same name, an enum need not begin with 0, and two fields may have one name in
 * JSON. */
#include <string.h>

#include "base/err.h"
#include "data/formats/protobuf/link.h"

enum { INTERNAL_FIRST = 19000, INTERNAL_LAST = 19999 }; /* field numbers that the libraries keep */

static const char *title(const struct pb_message *m) { return m->parent ? m->full_name : "the schema"; }

static void check_unique(struct pb_build *b, const struct pb_list *named, const char *within) {
    struct pb_list sorted = pb_sorted(b, named, pb_by_name);
    for (int32_t i = 1; i < sorted.count; i++)
        if (!pb_by_name(&sorted.at[i - 1], &sorted.at[i]))
            pb_invalid(b, "the name '%s' is used twice in %s", *(const char **)sorted.at[i], within);
}

static void check_overlaps(struct pb_build *b, const struct pb_list *sorted, const char *within) {
    for (int32_t i = 1; i < sorted->count; i++) {
        const struct pb_range *before = sorted->at[i - 1], *r = sorted->at[i];
        if (!r->name && r->from <= before->to)
            pb_invalid(b, "the number %d is in two ranges of `reserved` or `extensions` in %s", r->from,
                       within);
    }
}

/* The range that has the number, or with a name the entry that reserves it. */
static const struct pb_range *find_range(const struct pb_list *sorted, int32_t number, const char *name) {
    const struct pb_range *wanted = &(struct pb_range){.name = name, .from = number};
    for (int32_t low = 0, high = sorted->count; low < high;) {
        int32_t middle = low + (high - low) / 2;
        const struct pb_range *r = sorted->at[middle];
        int order = pb_ranges_by_start(&r, &wanted);
        if (!order || (order < 0 && !name && number <= r->to)) return r;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static void check_not_reserved(struct pb_build *b, const struct pb_list *sorted, const char *name,
                               int32_t number, const char *within) {
    const struct pb_range *r = find_range(sorted, number, NULL);
    if (r)
        pb_invalid(b, "'%s' in %s has the number %d, which is reserved%s", name, within, number,
                   r->for_extensions ? " for extensions" : "");
    if (find_range(sorted, 0, name)) pb_invalid(b, "the name '%s' is reserved in %s", name, within);
}

static void check_enum(struct pb_build *b, const struct pb_enum *e) {
    if (!e->constants.count) pb_invalid(b, "the enum %s has no constants", e->full_name);
    check_unique(b, &e->by_name, e->full_name);
    struct pb_list reserved = pb_sorted(b, &e->reserved, pb_ranges_by_start);
    check_overlaps(b, &reserved, e->full_name);
    bool aliases = b->file->is_builtin || !strcmp(pb_option(e->options, "allow_alias"), "true");
    const struct pb_constant *before = NULL;
    PB_EACH (const struct pb_constant, c, e->by_number) {
        if (before && before->number == c->number && !aliases)
            pb_invalid(b,
                       "'%s' and '%s' in %s have the same number; `option allow_alias = true;` allows that",
                       before->name, c->name, e->full_name);
        check_not_reserved(b, &reserved, c->name, c->number, e->full_name);
        before = c;
    }
}

static const char *fault_of_extension(const struct pb_file *file, const struct pb_field *f) {
    const struct pb_range *r = find_range(&f->extendee->ranges, f->number, NULL);
    if (!r || !r->for_extensions)
        return "has a number outside the `extensions` of the message that it extends";
    if (f->is_required || f->names_json)
        return "is an extension, which cannot be required or have a json_name";
    /* protoc only warns about a clash with another file. */
    const struct pb_field *other = pb_find_extension(file, f->extendee, f->number);
    const struct pb_symbol *own = other != f ? pb_find_name(&file->symbols, other->full_name) : NULL;
    return own ? "has the same number as another extension" : NULL;
}

static const char *fault_of_field(const struct pb_file *file, const struct pb_field *f) {
    if (f->number >= INTERNAL_FIRST && f->number <= INTERNAL_LAST)
        return "has a number from 19000 to 19999, which Protobuf keeps for itself";
    if (f->oneof && f->label) return "is in a oneof, and so cannot be optional, required or repeated";
    if (file->edition != PB_PROTO2 && (f->label == PB_REQUIRED || f->type == PB_GROUP))
        return "is required or a group, which only proto2 allows";
    if (file->edition >= PB_2023 && f->label == PB_OPTIONAL)
        return "is `optional`, which editions do not have";
    if (f->default_value && (file->edition == PB_PROTO3 || !f->has_presence))
        return "cannot have a default: it is repeated, or the syntax is proto3";
    if (!pb_may_be_packed(f) && !strcmp(pb_option(f->options, "packed"), "true"))
        return "cannot be packed: only repeated numbers can";
    if (file->edition == PB_PROTO3 && !f->extendee && f->enumeration && f->enumeration->closed)
        return "has an enum of proto2 as its type, which proto3 does not allow";
    return f->extendee ? fault_of_extension(file, f) : NULL;
}

static void check_fields(struct pb_build *b, const struct pb_message *m, const struct pb_list *fields) {
    PB_EACH (const struct pb_field, f, *fields) {
        const char *fault = fault_of_field(b->file, f);
        if (fault) pb_invalid(b, "the field '%s' in %s %s", f->name, title(m), fault);
    }
}

void pb_check_map_entry(struct pb_build *b, const struct pb_message *m) {
    bool fits = m->fields.count == 2 && !m->oneofs.count && !m->messages.count && !m->enums.count &&
                !m->extensions.count && !m->ranges.count;
    int32_t number = 0;
    PB_EACH (const struct pb_field, f, m->by_number)
        fits = fits && f->number == ++number && f->label <= PB_OPTIONAL &&
               !strcmp(f->name, number == 1 ? "key" : "value");
    const struct pb_field *key = fits ? m->by_number.at[0] : NULL;
    if (!key)
        pb_invalid(b, "%s is a map's entry, and so must have only the fields key = 1 and value = 2",
                   m->full_name);
    else if (key->type_name || key->type == PB_FLOAT || key->type == PB_DOUBLE || key->type == PB_BYTES)
        pb_invalid(b, "the key of the map %s must be an integer, a bool or a string", m->full_name);
}

void pb_check_scope(struct pb_build *b, const struct pb_message *m) {
    const struct pb_list *lists[] = {&m->fields, &m->oneofs,     &m->messages,
                                     &m->enums,  &m->extensions, m->parent ? NULL : &b->file->services};
    struct pb_list names = {0};
    for (size_t i = 0; i < sizeof lists / sizeof *lists && lists[i]; i++)
        PB_EACH (void, named, *lists[i]) pb_push(b, &names, named);
    check_unique(b, &names, title(m));
    check_overlaps(b, &m->ranges, title(m));
    check_fields(b, m, &m->fields);
    check_fields(b, m, &m->extensions);
    const struct pb_field *before = NULL;
    PB_EACH (const struct pb_field, f, m->by_number) {
        if (before && before->number == f->number)
            pb_invalid(b, "the fields '%s' and '%s' in %s both have the number %d", before->name, f->name,
                       title(m), f->number);
        check_not_reserved(b, &m->ranges, f->name, f->number, title(m));
        before = f;
    }
    PB_EACH (const struct pb_oneof, o, m->oneofs)
        if (!o->fields.count) pb_invalid(b, "the oneof '%s' in %s has no fields", o->name, title(m));
    if (m->extension_ranges.count && b->file->edition == PB_PROTO3)
        pb_invalid(b, "%s has `extensions`, which proto3 does not allow", title(m));
    PB_EACH (const struct pb_enum, e, m->enums) check_enum(b, e);
}

void pb_check_services(struct pb_build *b) {
    PB_EACH (const struct pb_service, s, b->file->services) check_unique(b, &s->methods, s->name);
}
