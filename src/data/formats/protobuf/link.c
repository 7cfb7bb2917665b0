/* Links a file, in passes over all its scopes (the file itself and each message):
 *
 *   1. declare   full names, symbols, sorted lists
 *   2. resolve   the types that fields, extensions and methods name; their encoding by the syntax alone
 *   3. options   (options.c), whose values are data of such types
 *   4. settle    the encoding again, now with options and features; defaults; the rules (rules.c) */
#include "data/formats/protobuf/link.h"

#include "base/err.h"
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"

enum { FILES_MAX = 4096, WORK_MAX = 1 << 28 };

static void each_scope(struct pb_linker *l, struct pb_message *m,
                       void (*visit)(struct pb_linker *, struct pb_message *)) {
    if (!l->b->err) visit(l, m);
    PB_EACH (struct pb_message, nested, m->messages) each_scope(l, nested, visit);
}

/* ---- 1. declare ---- */

static const char *declare_symbol(struct pb_linker *l, const struct pb_message *scope, const char *name,
                                  struct pb_symbol symbol) {
    size_t before = strlen(scope->full_name), len = before + !!before + strlen(name);
    if (len > PB_NAME_MAX)
        pb_fail(l->b, OE_LIMIT, "the full name of '%.100s' has over %d bytes", name, PB_NAME_MAX);
    char *full = pb_new(l->b, len + 1);
    struct pb_symbol *s = pb_add(l->b, &l->b->file->symbols, sizeof *s);
    if (!s) return "";
    memcpy(full, scope->full_name, before);
    full[before] = '.';
    memcpy(full + before + !!before, name, strlen(name) + 1);
    *s = symbol;
    s->name = full;
    if (hashmap_put(&l->visible, full, len, s))
        pb_invalid(l->b, "'%s' is defined twice, in the schema or its imports", full);
    return full;
}

static int constants_by_number(const void *a, const void *b) {
    const struct pb_constant *x = *(void *const *)a, *y = *(void *const *)b;
    return x->number != y->number ? (x->number > y->number) - (x->number < y->number) : x->index - y->index;
}

static void declare(struct pb_linker *l, struct pb_message *m) {
    struct pb_build *b = l->b;
    int32_t index = 0;
    PB_EACH (struct pb_message, nested, m->messages) {
        nested->full_name = declare_symbol(l, m, nested->name, (struct pb_symbol){.message = nested});
        nested->is_map_entry |= pb_says_map_entry(nested->options);
    }
    PB_EACH (struct pb_oneof, o, m->oneofs) o->index = index++;
    PB_EACH (struct pb_enum, e, m->enums) {
        e->full_name = declare_symbol(l, m, e->name, (struct pb_symbol){.enumeration = e});
        index = 0;
        PB_EACH (struct pb_constant, c, e->constants) c->index = index++;
        e->by_number = pb_sorted(b, &e->constants, constants_by_number);
        e->by_name = pb_sorted(b, &e->constants, pb_by_name);
        e->closed = b->file->edition == PB_PROTO2;
    }
    PB_EACH (struct pb_field, f, m->extensions)
        f->full_name = declare_symbol(l, m, f->name, (struct pb_symbol){.extension = f});
    PB_EACH (struct pb_field, f, m->fields)
        if (!f->names_json) f->json_name = pb_camel_case(b, f->name, false);
    m->by_number = pb_sorted(b, &m->fields, pb_fields_by_number);
    m->by_name = pb_sorted(b, &m->fields, pb_by_name);
    m->by_json_name = pb_sorted(b, &m->fields, pb_fields_by_json_name);
    PB_EACH (struct pb_range, r, m->reserved) pb_push(b, &m->ranges, r);
    PB_EACH (struct pb_range, r, m->extension_ranges) pb_push(b, &m->ranges, r);
    m->ranges = pb_sorted(b, &m->ranges, pb_ranges_by_start);
}

/* The file, then what it imports: all of that, or only what it can name. */
static struct pb_list imported_files(struct pb_build *b, bool only_visible) {
    struct pb_list files = {0};
    struct hashmap seen;
    hashmap_init(&seen, (uintptr_t)b->file);
    pb_push(b, &files, b->file);
    for (int32_t at = 0; at < files.count && !b->err; at++) {
        PB_EACH (struct pb_import, i, ((struct pb_file *)files.at[at])->imports)
            if ((!only_visible || !at || i->kind == PB_PUBLIC) &&
                !hashmap_put(&seen, &i->file, sizeof(void *), i))
                pb_push(b, &files, i->file);
        PB_EACH (struct pb_import, i, ((struct pb_file *)files.at[at])->unimported)
            if (!only_visible && !hashmap_put(&seen, &i->file, sizeof(void *), i))
                pb_push(b, &files, i->file);
        if (files.count > FILES_MAX)
            pb_fail(b, OE_LIMIT, "the schema imports over %d files, directly or not", FILES_MAX);
    }
    hashmap_free(&seen);
    return files;
}

static void spend(struct pb_linker *l, size_t bytes) {
    enum { EACH_LOOKUP = 64 };
    if ((l->work -= (int64_t)bytes + EACH_LOOKUP) < 0)
        pb_fail(l->b, OE_LIMIT, "the schema and its imports have too many names to resolve");
}

/* Two imports may lead to different versions of one file, so a name that both have is no error. */
static void declare_imports(struct pb_linker *l) {
    struct pb_list files = imported_files(l->b, !l->b->file->sees_all);
    for (int32_t i = files.count - 1; i > 0 && !l->b->err; i--)
        PB_EACH (struct pb_symbol, s, ((struct pb_file *)files.at[i])->symbols) {
            size_t len = strlen(s->name);
            spend(l, len + 256); /* more than a lookup: it also takes memory */
            hashmap_put(&l->visible, s->name, len, s);
        }
}

/* ---- 2. resolve ---- */

const struct pb_symbol *pb_resolve(struct pb_linker *l, const struct pb_message *scope, const char *name,
                                   bool extension) {
    char full[2 * PB_NAME_MAX + 2];
    size_t before = *name == '.' ? 0 : strlen(scope->full_name);
    name += *name == '.';
    size_t len = strlen(name);
    memcpy(full, scope->full_name, before);
    while (len <= PB_NAME_MAX && !l->b->err) {
        full[before] = '.';
        memcpy(full + before + !!before, name, len + 1);
        spend(l, before + len);
        const struct pb_symbol *s = hashmap_get(&l->visible, full, before + !!before + len);
        if (s && extension == (s->extension != NULL)) return s;
        if (!before) break;
        while (--before && full[before] != '.') {}
    }
    return NULL;
}

/* user: the field or method. A descriptor's name becomes absolute, since text might take it for a keyword. */
static const struct pb_symbol *resolve_type(struct pb_linker *l, const struct pb_message *scope,
                                            const char **name, const char *user, bool only_message) {
    const struct pb_symbol *s = pb_resolve(l, scope, *name, false);
    if (!s && l->b->file->is_stored) s = pb_builtin_type(*name + (**name == '.'));
    if (!s || (only_message && !s->message)) {
        pb_invalid(l->b, "in '%.150s%s%s': \"%.150s\" is %s", scope->full_name, *scope->full_name ? "." : "",
                   user, *name,
                   s ? "not a message" : "not defined in the schema or in a file that it imports");
        return NULL;
    }
    char *absolute = l->b->file->from_descriptor && **name != '.' ? pb_new(l->b, strlen(s->name) + 2) : NULL;
    if (absolute) {
        *absolute = '.';
        memcpy(absolute + 1, s->name, strlen(s->name));
        *name = absolute;
    }
    return s;
}

/* A descriptor, and text that was printed from one, declare the type of a group or map apart from the
 * field. */
static void claim_type(struct pb_build *b, const struct pb_message *scope, struct pb_field *f) {
    struct pb_message *m = f->message;
    if (f->type == PB_GROUP) {
        if (m->parent != scope || m->owner || m->is_map_entry || m->visibility ||
            strcmp(f->name, pb_lower_case(b, m->name))) {
            pb_invalid(b, "the group '%s' needs a type of the same name beside it", f->name);
            return;
        }
        m->owner = f;
        m->implied = true;
    } else if (m->is_map_entry) {
        if (m->parent != scope || f->label != PB_REPEATED || f->extendee_name ||
            (m->implied && m->owner != f))
            pb_invalid(b, "the field '%s' cannot have the type '%s', which is a map's entry", f->name,
                       m->full_name);
        else if (m->owner)
            pb_invalid(b, "two fields have the type '%s', which is a map's entry", m->full_name);
        else if (!strcmp(pb_camel_case(b, f->name, true), m->name))
            m->owner = f;
    }
}

static const char *feature(const struct pb_file *file, const struct pb_options *own, const char *name) {
    if (file->edition < PB_2023) return "";
    const char *value = pb_option(own, name);
    return *value ? value : pb_option(file->top.options, name);
}

static void set_encoding(const struct pb_message *scope, struct pb_field *f) {
    const struct pb_file *file = scope->file;
    const struct pb_options *own = scope->is_map_entry && scope->owner ? scope->owner->options : f->options;
    const char *presence = feature(file, own, "features.field_presence"),
               *packed = pb_option(f->options, "packed");
    bool singular = f->label != PB_REPEATED;
    f->wire = pb_wire_of(f->type);
    if (f->message && !pb_is_map(f) && !scope->is_map_entry &&
        !strcmp(feature(file, own, "features.message_encoding"), "DELIMITED"))
        f->wire = PB_START_GROUP;
    f->is_required =
        f->label == PB_REQUIRED || (singular && !f->oneof && !f->extendee && !scope->is_map_entry &&
                                    !strcmp(presence, "LEGACY_REQUIRED"));
    f->has_presence = singular && (f->label || f->message || f->oneof || f->extendee ||
                                   (file->edition != PB_PROTO3 && strcmp(presence, "IMPLICIT")));
    f->packed = pb_may_be_packed(f) &&
                (*packed ? !strcmp(packed, "true")
                         : file->edition != PB_PROTO2 &&
                               strcmp(feature(file, own, "features.repeated_field_encoding"), "EXPANDED"));
    f->checks_utf8 = f->type == PB_STRING && file->edition != PB_PROTO2 &&
                     strcmp(feature(file, own, "features.utf8_validation"), "NONE");
}

static void resolve_field(struct pb_linker *l, const struct pb_message *scope, struct pb_field *f) {
    const struct pb_symbol *s;
    if (f->extendee_name) {
        if (!(s = resolve_type(l, scope, &f->extendee_name, f->name, true))) return;
        f->extendee = s->message;
    }
    if (f->type_name) {
        if (!(s = resolve_type(l, scope, &f->type_name, f->name, f->type == PB_GROUP))) return;
        f->message = s->message;
        f->enumeration = s->enumeration;
        if (f->type == PB_NAMED) f->type = s->message ? PB_MESSAGE : PB_ENUM;
        if (f->message) claim_type(l->b, scope, f);
    }
    set_encoding(scope, f);
}

static void resolve(struct pb_linker *l, struct pb_message *m) {
    PB_EACH (struct pb_field, f, m->fields) resolve_field(l, m, f);
    PB_EACH (struct pb_field, f, m->extensions) resolve_field(l, m, f);
    if (m->is_map_entry && !l->b->err) pb_check_map_entry(l->b, m);
}

static void resolve_argument(struct pb_linker *l, const struct pb_method *m, struct pb_argument *a) {
    const struct pb_symbol *s = resolve_type(l, &l->b->file->top, &a->type_name, m->name, true);
    if (s) a->message = s->message;
}

static void collect_extensions(struct pb_linker *l, struct pb_file *file) {
    PB_EACH (const struct pb_file, f, file->reach)
        PB_EACH (const struct pb_symbol, s, f->symbols) {
            spend(l, 0);
            if (l->b->err) return;
            if (s->extension) pb_push(l->b, &file->extensions, s->extension);
        }
    file->extensions = pb_sorted(l->b, &file->extensions, pb_fields_by_extendee);
}

/* ---- 4. settle ---- */

static void settle_field(struct pb_build *b, struct pb_message *scope, struct pb_field *f) {
    set_encoding(scope, f);
    if (f->is_required && scope->required_count == PB_REQUIRED_MAX)
        pb_fail(b, OE_LIMIT, "'%s' has over %d required fields", scope->full_name, PB_REQUIRED_MAX);
    else if (f->is_required)
        f->required_index = (int16_t)scope->required_count++;
    if (!f->default_value) return;
    struct pb_datum d;
    struct pb_value *plain = pb_new(b, sizeof *plain);
    if (!plain || f->message || !pb_literal_read(f, f->default_value, &d) ||
        (f->enumeration && !pb_find_constant(f->enumeration, (int32_t)d.n))) {
        if (!b->file->is_stored)
            pb_invalid(b, "the default of the field '%s' in '%s' does not fit its type", f->name,
                       scope->full_name);
        f->default_value = NULL;
        return;
    }
    pb_literal_write(b, f, d, plain);
    if (f->enumeration && pb_find_name(&f->enumeration->by_name, f->default_value->text))
        *plain = *f->default_value; /* it may be an alias */
    f->plain_default = plain;
    if (b->file->from_descriptor) f->default_value = plain;
}

/* A schema may declare these names itself, so a message counts only if its fields are the known ones. */
static enum pb_special special_of(const struct pb_message *m) {
    static const struct {
        char name[12];
        uint8_t special, repeats, types[7]; /* `repeats` and `types` describe the fields 1, 2 ... */
    } known[] = {
        {"Any", PB_ANY, false, {PB_STRING, PB_BYTES}},
        {"Timestamp", PB_TIMESTAMP, false, {PB_INT64, PB_INT32}},
        {"Duration", PB_DURATION, false, {PB_INT64, PB_INT32}},
        {"FieldMask", PB_FIELD_MASK, true, {PB_STRING}},
        {"Value", PB_VALUE, false, {PB_ENUM, PB_DOUBLE, PB_STRING, PB_BOOL, PB_MESSAGE, PB_MESSAGE}},
        {"Struct", PB_WRAPPER, true, {PB_MESSAGE}},
        {"ListValue", PB_WRAPPER, true, {PB_MESSAGE}},
        {"DoubleValue", PB_WRAPPER, false, {PB_DOUBLE}},
        {"FloatValue", PB_WRAPPER, false, {PB_FLOAT}},
        {"Int64Value", PB_WRAPPER, false, {PB_INT64}},
        {"UInt64Value", PB_WRAPPER, false, {PB_UINT64}},
        {"Int32Value", PB_WRAPPER, false, {PB_INT32}},
        {"UInt32Value", PB_WRAPPER, false, {PB_UINT32}},
        {"BoolValue", PB_WRAPPER, false, {PB_BOOL}},
        {"StringValue", PB_WRAPPER, false, {PB_STRING}},
        {"BytesValue", PB_WRAPPER, false, {PB_BYTES}},
    };
    if (!m->parent || strcmp(m->parent->full_name, "google.protobuf") || m->extension_ranges.count)
        return PB_ORDINARY;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strcmp(m->name, known[i].name)) continue;
        int32_t count = 0;
        PB_EACH (const struct pb_field, f, m->by_number)
            if (f->type != known[i].types[count] || f->number != ++count ||
                (f->label == PB_REPEATED) != known[i].repeats)
                return PB_ORDINARY;
        return known[i].types[count] ? PB_ORDINARY : known[i].special;
    }
    return PB_ORDINARY;
}

static void settle_enums(struct pb_linker *l, struct pb_message *m) {
    PB_EACH (struct pb_enum, e, m->enums)
        e->closed |= !strcmp(feature(m->file, e->options, "features.enum_type"), "CLOSED");
}

static void settle(struct pb_linker *l, struct pb_message *m) {
    PB_EACH (struct pb_field, f, m->fields) settle_field(l->b, m, f);
    PB_EACH (struct pb_field, f, m->extensions) settle_field(l->b, m, f);
    m->special = special_of(m);
    /* Implied types come last: the canonical text does not say where they were. */
    struct pb_list all = m->messages;
    m->messages = (struct pb_list){0};
    for (int implied = 0; implied < 2; implied++)
        PB_EACH (struct pb_message, nested, all)
            if (nested->implied == implied) pb_push(l->b, &m->messages, nested);
    if (!m->file->is_stored) pb_check_scope(l->b, m);
}

void pb_link(struct pb_build *b) {
    struct pb_file *file = b->file;
    struct pb_linker linker = {.b = b, .work = WORK_MAX}, *l = &linker;
    hashmap_init(&l->visible, (uintptr_t)file);
    file->reach = imported_files(b, false);
    declare_imports(l);
    each_scope(l, &file->top, declare);
    file->symbols = pb_sorted(b, &file->symbols, pb_by_name);
    each_scope(l, &file->top, resolve);
    PB_EACH (struct pb_service, s, file->services)
        PB_EACH (struct pb_method, m, s->methods) {
            resolve_argument(l, m, &m->input);
            resolve_argument(l, m, &m->output);
        }
    if (!b->err) collect_extensions(l, file);
    /* Options are data of descriptor.proto, which is built in itself. */
    if (!b->err && !file->is_builtin) pb_link_options(l);
    each_scope(l, &file->top, settle_enums);
    each_scope(l, &file->top, settle);
    if (!b->err && !file->is_stored) pb_check_services(b);
    hashmap_free(&l->visible);
}
