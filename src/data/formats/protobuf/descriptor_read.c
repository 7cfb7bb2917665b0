/* Reads a FileDescriptorProto into what its text would have given. The registry stores that text, so whatever
 * is accepted here must be printable: names are checked as the text's grammar would. Options stay bytes until
 * the extensions are known (options.c). */
#include "base/err.h"
#include "data/formats/protobuf/descriptor.h"
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"
#include "data/formats/protobuf/token.h"

static bool next(struct pb_build *b, struct pb_cursor *c) {
    if (!b->err && pb_next(c)) return true;
    return c->broken && pb_invalid(b, "the schema is in base64, but it is not a valid FileDescriptorProto");
}

/* The last value with the tag. */
static bool find(struct pb_build *b, struct pb_datum message, uint32_t tag, struct pb_datum *d) {
    bool found = false;
    *d = (struct pb_datum){0};
    for (struct pb_cursor c = pb_fields_of(message); next(b, &c);)
        if (c.tag == tag) {
            *d = c.value;
            found = true;
        }
    return found;
}

static struct pb_datum value_of(struct pb_build *b, struct pb_datum message, uint32_t tag) {
    struct pb_datum d;
    find(b, message, tag, &d);
    return d;
}

static int32_t number_of(struct pb_build *b, struct pb_datum message, uint32_t tag) {
    return (int32_t)value_of(b, message, tag).n;
}

static const char *text(struct pb_build *b, struct pb_datum d) {
    if (d.n && memchr(d.bytes, 0, d.n)) pb_invalid(b, "a name in the descriptor has a NUL");
    return pb_copy(b, d.bytes, d.n);
}

static const char *name_of(struct pb_build *b, struct pb_datum message) {
    const char *name = text(b, value_of(b, message, TAG_NAME));
    size_t len = strlen(name);
    if (len > PB_NAME_MAX || !pb_is_name(name, len))
        pb_invalid(b, "'%s' in the descriptor is not a valid name", name);
    return name;
}

static struct pb_options *options_of(struct pb_build *b, struct pb_datum message, uint32_t tag) {
    struct pb_datum d = value_of(b, message, tag);
    struct pb_options *o = d.n ? pb_new(b, sizeof *o) : NULL;
    if (o) *o = (struct pb_options){.bytes = (const uint8_t *)pb_copy(b, d.bytes, d.n), .len = d.n};
    return o;
}

static enum pb_visibility visibility_of(struct pb_build *b, struct pb_datum message, uint32_t tag) {
    int32_t n = b->file->edition >= PB_2024 ? number_of(b, message, tag) : PB_USUAL;
    return n == PB_LOCAL || n == PB_EXPORT ? (enum pb_visibility)n : PB_USUAL;
}

static void read_range(struct pb_build *b, struct pb_list *list, const struct pb_cursor *c, bool of_enum) {
    struct pb_range *r = pb_add(b, list, sizeof *r);
    if (!r) return;
    if (c->tag == (of_enum ? ENUM_RESERVED_NAME : MESSAGE_RESERVED_NAME)) {
        r->name = text(b, c->value);
        return;
    }
    r->says_to = true;
    r->from = number_of(b, c->value, RANGE_START);
    r->to = number_of(b, c->value, RANGE_END);
    if (!of_enum) r->to = r->to > PB_NUMBER_MAX ? PB_NUMBER_MAX : r->to > 0 ? r->to - 1 : 0;
    if (r->from > r->to || (!of_enum && r->from < 1))
        pb_invalid(b, "the descriptor has an invalid range of numbers");
    r->for_extensions = !of_enum && c->tag == MESSAGE_EXTENSION_RANGE;
    if (r->for_extensions) r->options = options_of(b, c->value, RANGE_OPTIONS);
}

static void read_enum(struct pb_build *b, struct pb_message *scope, struct pb_datum d) {
    struct pb_enum *e = pb_add(b, &scope->enums, sizeof *e);
    if (!e) return;
    e->name = name_of(b, d);
    e->options = options_of(b, d, ENUM_OPTIONS);
    e->visibility = visibility_of(b, d, ENUM_VISIBILITY);
    for (struct pb_cursor c = pb_fields_of(d); next(b, &c);) {
        if (c.tag == ENUM_RESERVED_RANGE || c.tag == ENUM_RESERVED_NAME)
            read_range(b, &e->reserved, &c, true);
        struct pb_constant *k = c.tag == ENUM_CONSTANT ? pb_add(b, &e->constants, sizeof *k) : NULL;
        if (!k) continue;
        k->name = name_of(b, c.value);
        k->number = number_of(b, c.value, CONSTANT_NUMBER);
        k->options = options_of(b, c.value, CONSTANT_OPTIONS);
    }
}

static void read_default(struct pb_build *b, struct pb_field *f, struct pb_datum d) {
    struct pb_value *v = f->default_value = pb_new(b, sizeof *v);
    if (!v) return;
    struct strbuf bytes;
    strbuf_init(&bytes, SCHEMA_TEXT_MAX);
    if (f->type == PB_BYTES) {
        if (!pb_unescape(&bytes, (const char *)d.bytes, d.n) || !strbuf_ok(&bytes))
            pb_invalid(b, "the default of the field '%s' has an invalid escape", f->name);
        d = (struct pb_datum){(const uint8_t *)bytes.s, bytes.len};
    }
    *v = (struct pb_value){
        .kind = pb_is_text(f) ? PB_QUOTED : PB_WORD, .text = pb_copy(b, d.bytes, d.n), .len = (uint32_t)d.n};
    strbuf_free(&bytes);
}

static void read_field(struct pb_build *b, struct pb_message *scope, struct pb_datum d, bool is_extension) {
    struct pb_field *f = pb_add(b, is_extension ? &scope->extensions : &scope->fields, sizeof *f);
    if (!f) return;
    struct pb_datum found;
    f->name = name_of(b, d);
    f->number = number_of(b, d, FIELD_NUMBER);
    f->options = options_of(b, d, FIELD_OPTIONS);
    uint64_t type = value_of(b, d, FIELD_TYPE).n, label = value_of(b, d, FIELD_LABEL).n;
    if (type >= PB_TYPES || label > PB_REPEATED || f->number < 1 || f->number > PB_NUMBER_MAX) {
        pb_invalid(b, "the field '%s' has an invalid type, label or number", f->name);
        return;
    }
    f->type = type == PB_MESSAGE || type == PB_ENUM ? PB_NAMED : (uint8_t)type;
    if (f->type == PB_NAMED || f->type == PB_GROUP) f->type_name = text(b, value_of(b, d, FIELD_TYPE_NAME));
    if (find(b, d, FIELD_DEFAULT, &found)) read_default(b, f, found);
    if (is_extension) {
        f->extendee_name = text(b, value_of(b, d, FIELD_EXTENDEE));
        const struct pb_field *before =
            scope->extensions.count > 1 ? scope->extensions.at[scope->extensions.count - 2] : NULL;
        f->continues = before && !strcmp(before->extendee_name, f->extendee_name);
    } else if ((f->names_json = find(b, d, FIELD_JSON_NAME, &found))) {
        f->json_name = text(b, found);
    }
    bool says_optional = b->file->edition == PB_PROTO3 && number_of(b, d, FIELD_PROTO3_OPTIONAL);
    if (!says_optional && find(b, d, FIELD_ONEOF_INDEX, &found)) {
        if (is_extension || found.n >= (uint64_t)scope->oneofs.count) {
            pb_invalid(b, "the field '%s' is in a oneof that does not exist", f->name);
            return;
        }
        f->oneof = scope->oneofs.at[found.n];
        pb_push(b, &f->oneof->fields, f);
    }
    says_optional |= b->file->edition == PB_PROTO2 && !f->oneof;
    f->label = label > PB_OPTIONAL ? (uint8_t)label : says_optional ? PB_OPTIONAL : PB_NO_LABEL;
}

static void read_message(struct pb_build *b, struct pb_message *scope, struct pb_datum d) {
    struct pb_message *m = pb_add_message(b, scope);
    if (!m) return;
    m->name = name_of(b, d);
    m->options = options_of(b, d, MESSAGE_OPTIONS);
    m->visibility = visibility_of(b, d, MESSAGE_VISIBILITY);
    for (struct pb_cursor c = pb_fields_of(d); next(b, &c);) {
        struct pb_oneof *o = c.tag == MESSAGE_ONEOF ? pb_add(b, &m->oneofs, sizeof *o) : NULL;
        if (o)
            *o = (struct pb_oneof){.name = name_of(b, c.value),
                                   .options = options_of(b, c.value, ONEOF_OPTIONS)};
    }
    for (struct pb_cursor c = pb_fields_of(d); next(b, &c);) {
        switch (c.tag) {
        case MESSAGE_FIELD:
        case MESSAGE_EXTENSION: read_field(b, m, c.value, c.tag == MESSAGE_EXTENSION); break;
        case MESSAGE_NESTED: read_message(b, m, c.value); break;
        case MESSAGE_ENUM: read_enum(b, m, c.value); break;
        case MESSAGE_EXTENSION_RANGE: read_range(b, &m->extension_ranges, &c, false); break;
        case MESSAGE_RESERVED_RANGE:
        case MESSAGE_RESERVED_NAME: read_range(b, &m->reserved, &c, false); break;
        default: break;
        }
    }
    /* The oneofs that stand for proto3's `optional` have stayed empty. */
    struct pb_list all = m->oneofs;
    m->oneofs = (struct pb_list){0};
    PB_EACH (struct pb_oneof, o, all)
        if (o->fields.count) pb_push(b, &m->oneofs, o);
}

static void read_service(struct pb_build *b, struct pb_datum d) {
    struct pb_service *s = pb_add(b, &b->file->services, sizeof *s);
    if (!s) return;
    s->name = name_of(b, d);
    s->options = options_of(b, d, SERVICE_OPTIONS);
    for (struct pb_cursor c = pb_fields_of(d); next(b, &c);) {
        struct pb_method *m = c.tag == SERVICE_METHOD ? pb_add(b, &s->methods, sizeof *m) : NULL;
        if (!m) continue;
        m->name = name_of(b, c.value);
        m->options = options_of(b, c.value, METHOD_OPTIONS);
        m->input.type_name = text(b, value_of(b, c.value, METHOD_INPUT));
        m->input.streams = number_of(b, c.value, METHOD_CLIENT_STREAMING);
        m->output.type_name = text(b, value_of(b, c.value, METHOD_OUTPUT));
        m->output.streams = number_of(b, c.value, METHOD_SERVER_STREAMING);
    }
}

static void read_imports(struct pb_build *b, struct pb_datum d, uint32_t tag) {
    for (struct pb_cursor c = pb_fields_of(d); next(b, &c);) {
        struct pb_import *i = c.tag == tag ? pb_add(b, &b->file->imports, sizeof *i) : NULL;
        if (i)
            *i = (struct pb_import){text(b, c.value), tag == FILE_DEPENDENCY ? PB_PRIVATE : PB_FOR_OPTIONS};
    }
}

/* The numbers are places in the list of imports, and may be packed. */
static void mark_imports(struct pb_build *b, const struct pb_cursor *c, enum pb_import_kind kind) {
    const uint8_t *at = c->value.bytes, *end = at ? at + c->value.n : NULL;
    for (uint64_t index = c->value.n; !at || at < end;) {
        if ((at && !(at = pb_read_varint(at, end, &index))) || index >= (uint64_t)b->file->imports.count) {
            pb_invalid(b, "the descriptor marks an import that it does not have");
            return;
        }
        ((struct pb_import *)b->file->imports.at[index])->kind = kind;
        if (!at) return;
    }
}

static void read_heading(struct pb_build *b, struct pb_file *file, struct pb_datum d) {
    const char *syntax = text(b, value_of(b, d, FILE_SYNTAX));
    int32_t edition = number_of(b, d, FILE_EDITION);
    file->names_syntax = *syntax;
    if (!strcmp(syntax, "proto3"))
        file->edition = PB_PROTO3;
    else if (!strcmp(syntax, "editions") && (edition == PB_2023 || edition == PB_2024))
        file->edition = (enum pb_edition)edition;
    else if (*syntax && strcmp(syntax, "proto2"))
        pb_invalid(b, "the descriptor's syntax must be proto2, proto3, or the edition 2023 or 2024");
    const char *package = file->top.full_name = text(b, value_of(b, d, FILE_PACKAGE));
    for (const char *part = package, *dot; *package; part = dot + 1) {
        dot = strchrnul(part, '.');
        if (!pb_is_name(part, (size_t)(dot - part)) || dot - package > PB_NAME_MAX)
            pb_invalid(b, "'%s' is not a valid package name", package);
        if (!*dot) break;
    }
}

void pb_read_descriptor(struct pb_build *b, struct pb_datum descriptor) {
    struct pb_message *top = &b->file->top;
    b->file->from_descriptor = true;
    read_heading(b, b->file, descriptor);
    read_imports(b, descriptor, FILE_DEPENDENCY);
    top->options = options_of(b, descriptor, FILE_OPTIONS);
    for (struct pb_cursor c = pb_fields_of(descriptor); next(b, &c);) {
        switch (c.tag) {
        case FILE_MESSAGE: read_message(b, top, c.value); break;
        case FILE_ENUM: read_enum(b, top, c.value); break;
        case FILE_SERVICE: read_service(b, c.value); break;
        case FILE_EXTENSION: read_field(b, top, c.value, true); break;
        case FILE_PUBLIC_DEPENDENCY:
        case FILE_PUBLIC_DEPENDENCY | PB_LEN: mark_imports(b, &c, PB_PUBLIC); break;
        case FILE_WEAK_DEPENDENCY:
        case FILE_WEAK_DEPENDENCY | PB_LEN: mark_imports(b, &c, PB_WEAK); break;
        default: break;
        }
    }
    if (b->file->edition >= PB_2024) read_imports(b, descriptor, FILE_OPTION_DEPENDENCY);
}
