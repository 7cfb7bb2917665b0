/* Hands each call to the schema's format, after the checks that all formats share. */
#include "data/formats/schema.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "data/formats/avro/avro.h"
#include "data/formats/format.h"
#include "data/formats/json/json_schema.h"
#include "data/formats/protobuf/protobuf.h"

static const struct format *const formats[SCHEMA_TYPES] = {
    [SCHEMA_AVRO] = &avro_format,
    [SCHEMA_JSON] = &json_schema_format,
    [SCHEMA_PROTOBUF] = &protobuf_format,
};

const struct format *format_of(const struct schema *s) { return formats[s->type]; }

const char *schema_type_name(enum schema_type type) {
    static const char *const names[SCHEMA_TYPES] = {"AVRO", "JSON", "PROTOBUF"};
    return names[type];
}

int schema_refuse(struct schema_problem *why, int error, const char *format, ...) {
    va_list args;
    va_start(args, format);
    int n = vsnprintf(why->text, sizeof why->text, format, args);
    va_end(args);
    if (n >= (int)sizeof why->text) {
        size_t end = sizeof why->text - 2;
        while (end && (why->text[end] & 0xc0) == 0x80) end--;
        why->text[end] = '\0';
    }
    return error;
}

int schema_parse(const struct schema_source *source, struct schema **out, struct schema_problem *why) {
    if (source->len > SCHEMA_TEXT_MAX)
        return schema_refuse(why, OE_LIMIT, "the schema has %zu bytes; the limit is %d", source->len,
                             SCHEMA_TEXT_MAX);
    for (size_t i = 0; i < source->reference_count; i++) {
        const struct schema_reference *r = &source->references[i];
        if (r->schema->type != source->type)
            return schema_refuse(why, OE_MALFORMED, "the reference '%s' is of type %s, not %s", r->name,
                                 schema_type_name(r->schema->type), schema_type_name(source->type));
    }
    int err = formats[source->type]->parse(source, out, why);
    if (err) return err;
    (*out)->type = source->type;
    atomic_init(&(*out)->holders, 1);
    return 0;
}

struct schema *schema_hold(struct schema *s) {
    atomic_fetch_add(&s->holders, 1);
    return s;
}

void schema_release(struct schema *s) {
    if (s && atomic_fetch_sub(&s->holders, 1) == 1) formats[s->type]->free(s);
}

size_t schema_size(const struct schema *s) { return formats[s->type]->size(s); }

void schema_print(const struct schema *s, enum schema_form form, struct strbuf *out) {
    formats[s->type]->print(s, form, out);
}

bool schema_reads(const struct schema *reader, const struct schema *writer,
                  const struct schema_conflicts *to) {
    if (reader->type == writer->type) return formats[reader->type]->reads(reader, writer, to);
    char text[80];
    snprintf(text, sizeof text, "The new schema is of type %s, and the old one of type %s",
             schema_type_name((to->reader_is_new ? reader : writer)->type),
             schema_type_name((to->reader_is_new ? writer : reader)->type));
    if (to->tell) to->tell(to->context, &(struct schema_conflict){"SCHEMA_TYPE_CHANGED", "/", text});
    return false;
}

bool schema_name(const struct schema *s, const struct message_indexes *message, struct strbuf *out) {
    return formats[s->type]->name(s, message, out);
}

/* Goes through the messages of the file, and into each whose name begins the one that is wanted. */
bool schema_find_message(const struct schema *s, const char *name, struct message_indexes *at) {
    struct strbuf text;
    bool is_found = !name;
    *at = (struct message_indexes){1};
    strbuf_init(&text, SCHEMA_TEXT_MAX);
    while (!is_found && s->type == SCHEMA_PROTOBUF && schema_name(s, at, &text)) {
        bool begins = !strncmp(name, strbuf_str(&text), text.len);
        if (begins && !name[text.len])
            is_found = true;
        else if (begins && name[text.len] == '.' && at->count < MESSAGE_INDEXES_MAX)
            at->count++;
        else
            at->at[at->count - 1]++;
        strbuf_reset(&text);
    }
    strbuf_free(&text);
    return is_found;
}

int schema_check(const struct schema *s, const struct schema_data *data, struct schema_problem *why) {
    return formats[s->type]->check(s, data, why);
}

struct schema_shortcut schema_shortcut(const struct schema *s) {
    return formats[s->type]->shortcut ? formats[s->type]->shortcut(s) : (struct schema_shortcut){0};
}

int schema_decode(const struct schema *s, const struct schema_data *data, enum json_style style,
                  struct strbuf *out, struct schema_problem *why) {
    return formats[s->type]->decode(s, data, style, &(struct field_set){.all = true}, out, why);
}

int schema_encode(const struct schema *s, const struct schema_data *json, struct strbuf *out,
                  struct schema_problem *why) {
    return formats[s->type]->encode(s, json, out, why);
}
