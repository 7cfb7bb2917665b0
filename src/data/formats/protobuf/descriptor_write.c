/* Writes a file as the FileDescriptorProto that protoc would put into generated code, but for two things that
 * follow Confluent's registry: the file's name is "default", and the types that maps and groups imply come
 * after the other nested types. */
#include "base/hashmap.h"
#include "data/formats/protobuf/descriptor.h"
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"

static void write_text(struct strbuf *out, uint32_t tag, const char *text) {
    pb_write(out, tag, (struct pb_datum){(const uint8_t *)text, strlen(text)});
}

static void write_number(struct strbuf *out, uint32_t tag, int32_t n) {
    pb_write(out, tag, (struct pb_datum){.n = (uint64_t)n});
}

static void write_type_name(struct strbuf *out, uint32_t tag, const char *full_name) {
    size_t opened = pb_open(out, tag);
    strbuf_addf(out, ".%s", full_name);
    pb_close(out, tag, opened);
}

static void write_options(struct strbuf *out, uint32_t tag, const struct pb_options *o) {
    if (o && o->len) pb_write(out, tag, (struct pb_datum){o->bytes, o->len});
}

static size_t open_named(struct strbuf *out, uint32_t tag, const char *name) {
    size_t opened = pb_open(out, tag);
    write_text(out, TAG_NAME, name);
    return opened;
}

static void write_ranges(struct strbuf *out, uint32_t tag, const struct pb_list *ranges, bool of_enum) {
    PB_EACH (const struct pb_range, r, *ranges) {
        if (r->name) continue;
        size_t opened = pb_open(out, tag);
        write_number(out, RANGE_START, r->from);
        write_number(out, RANGE_END, r->to + !of_enum);
        write_options(out, RANGE_OPTIONS, r->options);
        pb_close(out, tag, opened);
    }
    PB_EACH (const struct pb_range, r, *ranges)
        if (r->name) write_text(out, of_enum ? ENUM_RESERVED_NAME : MESSAGE_RESERVED_NAME, r->name);
}

static void write_enum(struct strbuf *out, uint32_t tag, const struct pb_enum *e) {
    size_t opened = open_named(out, tag, e->name);
    PB_EACH (const struct pb_constant, c, e->constants) {
        size_t constant = open_named(out, ENUM_CONSTANT, c->name);
        write_number(out, CONSTANT_NUMBER, c->number);
        write_options(out, CONSTANT_OPTIONS, c->options);
        pb_close(out, ENUM_CONSTANT, constant);
    }
    write_options(out, ENUM_OPTIONS, e->options);
    write_ranges(out, ENUM_RESERVED_RANGE, &e->reserved, true);
    if (e->visibility) write_number(out, ENUM_VISIBILITY, (int32_t)e->visibility);
    pb_close(out, tag, opened);
}

static bool is_proto3_optional(const struct pb_message *scope, const struct pb_field *f) {
    return scope->file->edition == PB_PROTO3 && f->label == PB_OPTIONAL;
}

/* oneof: its index, or -1 */
static void write_field(struct strbuf *out, uint32_t tag, const struct pb_message *scope,
                        const struct pb_field *f, int32_t oneof) {
    size_t opened = open_named(out, tag, f->name);
    if (f->extendee) write_type_name(out, FIELD_EXTENDEE, f->extendee->full_name);
    write_number(out, FIELD_NUMBER, f->number);
    write_number(out, FIELD_LABEL, f->label ? f->label : PB_OPTIONAL);
    write_number(out, FIELD_TYPE, f->type);
    if (f->message) write_type_name(out, FIELD_TYPE_NAME, f->message->full_name);
    if (f->enumeration) write_type_name(out, FIELD_TYPE_NAME, f->enumeration->full_name);
    if (f->plain_default) {
        size_t text = pb_open(out, FIELD_DEFAULT);
        if (f->type == PB_BYTES)
            pb_escape(out, f->plain_default->text, f->plain_default->len, false);
        else
            strbuf_add(out, f->plain_default->text, f->plain_default->len);
        pb_close(out, FIELD_DEFAULT, text);
    }
    write_options(out, FIELD_OPTIONS, f->options);
    if (oneof >= 0) write_number(out, FIELD_ONEOF_INDEX, oneof);
    if (f->names_json) write_text(out, FIELD_JSON_NAME, f->json_name);
    if (is_proto3_optional(scope, f)) write_number(out, FIELD_PROTO3_OPTIONAL, true);
    pb_close(out, tag, opened);
}

/* Each `optional` of proto3 has a oneof to itself: "_name", with as many X in front as make it unique. */
static void write_optional_oneofs(struct strbuf *out, const struct pb_message *m) {
    struct hashmap taken;
    struct arena names;
    hashmap_init(&taken, (uintptr_t)m);
    arena_init(&names, 8 * (size_t)SCHEMA_TEXT_MAX);
    PB_EACH (struct pb_oneof, o, m->oneofs) hashmap_put(&taken, o->name, strlen(o->name), o);
    PB_EACH (struct pb_field, f, m->fields) {
        if (!is_proto3_optional(m, f)) continue;
        const char *name = arena_printf(&names, "%s%s", *f->name == '_' ? "" : "_", f->name);
        while (name && (pb_find_name(&m->by_name, name) || hashmap_put(&taken, name, strlen(name), f)))
            name = arena_printf(&names, "X%s", name);
        if (name)
            pb_close(out, MESSAGE_ONEOF, open_named(out, MESSAGE_ONEOF, name));
        else
            out->failed = true;
    }
    hashmap_free(&taken);
    arena_free(&names);
}

static void write_message(struct strbuf *out, uint32_t tag, const struct pb_message *m) {
    size_t opened = open_named(out, tag, m->name);
    int32_t oneofs = m->oneofs.count;
    PB_EACH (const struct pb_field, f, m->fields)
        write_field(out, MESSAGE_FIELD, m, f,
                    f->oneof                   ? f->oneof->index
                    : is_proto3_optional(m, f) ? oneofs++
                                               : -1);
    PB_EACH (const struct pb_message, nested, m->messages) write_message(out, MESSAGE_NESTED, nested);
    PB_EACH (const struct pb_enum, e, m->enums) write_enum(out, MESSAGE_ENUM, e);
    write_ranges(out, MESSAGE_EXTENSION_RANGE, &m->extension_ranges, false);
    PB_EACH (const struct pb_field, f, m->extensions) write_field(out, MESSAGE_EXTENSION, m, f, -1);
    write_options(out, MESSAGE_OPTIONS, m->options);
    if (m->is_map_entry && m->implied) {
        size_t options = pb_open(out, MESSAGE_OPTIONS);
        write_number(out, MESSAGE_OPTION_MAP_ENTRY, true);
        pb_close(out, MESSAGE_OPTIONS, options);
    }
    PB_EACH (const struct pb_oneof, o, m->oneofs) {
        size_t oneof = open_named(out, MESSAGE_ONEOF, o->name);
        write_options(out, ONEOF_OPTIONS, o->options);
        pb_close(out, MESSAGE_ONEOF, oneof);
    }
    if (oneofs > m->oneofs.count) write_optional_oneofs(out, m);
    write_ranges(out, MESSAGE_RESERVED_RANGE, &m->reserved, false);
    if (m->visibility) write_number(out, MESSAGE_VISIBILITY, (int32_t)m->visibility);
    pb_close(out, tag, opened);
}

static void write_service(struct strbuf *out, const struct pb_service *s) {
    size_t opened = open_named(out, FILE_SERVICE, s->name);
    PB_EACH (const struct pb_method, m, s->methods) {
        size_t method = open_named(out, SERVICE_METHOD, m->name);
        write_type_name(out, METHOD_INPUT, m->input.message->full_name);
        write_type_name(out, METHOD_OUTPUT, m->output.message->full_name);
        write_options(out, METHOD_OPTIONS, m->options);
        if (m->input.streams) write_number(out, METHOD_CLIENT_STREAMING, true);
        if (m->output.streams) write_number(out, METHOD_SERVER_STREAMING, true);
        pb_close(out, SERVICE_METHOD, method);
    }
    write_options(out, SERVICE_OPTIONS, s->options);
    pb_close(out, FILE_SERVICE, opened);
}

void pb_write_descriptor(const struct pb_file *file, struct strbuf *out) {
    const struct pb_message *top = &file->top;
    write_text(out, TAG_NAME, "default");
    if (*top->full_name) write_text(out, FILE_PACKAGE, top->full_name);
    PB_EACH (const struct pb_import, i, file->imports)
        if (i->kind != PB_FOR_OPTIONS) write_text(out, FILE_DEPENDENCY, i->name);
    PB_EACH (const struct pb_message, m, top->messages) write_message(out, FILE_MESSAGE, m);
    PB_EACH (const struct pb_enum, e, top->enums) write_enum(out, FILE_ENUM, e);
    PB_EACH (const struct pb_service, s, file->services) write_service(out, s);
    PB_EACH (const struct pb_field, f, top->extensions) write_field(out, FILE_EXTENSION, top, f, -1);
    write_options(out, FILE_OPTIONS, top->options);
    int32_t index = 0;
    PB_EACH (const struct pb_import, i, file->imports) {
        if (i->kind == PB_PUBLIC) write_number(out, FILE_PUBLIC_DEPENDENCY, index);
        if (i->kind == PB_WEAK) write_number(out, FILE_WEAK_DEPENDENCY, index);
        index += i->kind != PB_FOR_OPTIONS;
    }
    if (file->edition != PB_PROTO2)
        write_text(out, FILE_SYNTAX, file->edition == PB_PROTO3 ? "proto3" : "editions");
    if (file->edition >= PB_2023) write_number(out, FILE_EDITION, (int32_t)file->edition);
    PB_EACH (const struct pb_import, i, file->imports)
        if (i->kind == PB_FOR_OPTIONS) write_text(out, FILE_OPTION_DEPENDENCY, i->name);
}
