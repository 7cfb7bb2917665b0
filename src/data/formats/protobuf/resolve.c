/* For data/formats/resolver.h: makes messages that have the reader's fields, but decode the writer's bytes.
 * The ordinary decoder does the rest. New ones wait in a list, so recursive types need no stack. */
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"

struct match {
    struct pb_message message; /* a copy of the reader's, with its own by_number */
    const struct pb_message *writer;
    struct match *next; /* that waits for its fields */
};

bool pb_resolves(const struct schema_resolver *resolver) {
    const struct pb_message *writer = pb_find_message(pb_file_of(resolver->writer), &resolver->written);
    const struct pb_message *reader = pb_find_message(pb_file_of(resolver->reader), &resolver->read);
    return writer && reader && !strcmp(writer->full_name, reader->full_name);
}

/* NULL: the writer's message stays as it is. */
static struct pb_message *match_message(struct schema_resolver *resolver, const struct pb_message *writer,
                                        const struct pb_message *reader, struct match **waiting) {
    if (writer == reader || writer->special != reader->special ||
        writer->is_map_entry != reader->is_map_entry)
        return NULL;

    bool is_new;
    struct match *match = resolver_match(resolver, writer, reader, sizeof *match, &is_new);
    if (!match) return NULL;
    if (is_new) {
        *match = (struct match){*reader, writer, *waiting};
        *waiting = match;
    }
    return &match->message;
}

static bool has_named_values(const struct pb_field *f) { return f->enumeration || f->type == PB_BOOL; }
static bool is_zigzag(const struct pb_field *f) { return f->type == PB_SINT32 || f->type == PB_SINT64; }

/* From one integer to another the writer's type stays, because the reader's could cut the value. */
static void match_scalar(struct pb_field *field, const struct pb_field *reader) {
    if (field->wire != reader->wire || is_zigzag(field) || is_zigzag(reader)) return;

    if (field->type == PB_BYTES && reader->type == PB_STRING) {
        field->is_read_as_string = true;
    } else if (pb_is_text(field) || has_named_values(field) || has_named_values(reader)) {
        if (reader->enumeration) field->written_enumeration = field->enumeration;
        field->type = reader->type;
        field->enumeration = reader->enumeration;
    }
}

/* field: a copy of the writer's. */
static void match_field(struct schema_resolver *resolver, struct pb_field *field,
                        const struct pb_field *reader, struct match **waiting) {
    field->name = reader->name;

    /* A single value becomes a list of one. A reader takes the last of a list, unless that may be packed. */
    bool changes_label = (field->label == PB_REPEATED) != (reader->label == PB_REPEATED);
    if (changes_label && !pb_may_be_packed(field) && !pb_is_map(field) && !pb_is_map(reader)) {
        field->label = reader->label;
        field->has_presence = reader->has_presence;
    }

    if (field->message && reader->message)
        field->message = match_message(resolver, field->message, reader->message, waiting) ?: field->message;
    if (!field->message && !reader->message) match_scalar(field, reader);
}

static void match_fields(struct schema_resolver *resolver, struct match *match, struct match **waiting) {
    size_t count = (size_t)match->message.by_number.count;
    void **list = (void **)resolver_alloc(resolver, (count + 1) * sizeof *list);
    struct pb_field *fields = resolver_alloc(resolver, (count + 1) * sizeof *fields);
    if (!list || !fields) return;

    for (size_t i = 0; i < count; i++) {
        const struct pb_field *reader = match->message.by_number.at[i];
        const struct pb_field *writer =
            pb_find_number(pb_file_of(resolver->writer), match->writer, reader->number);
        fields[i] = writer ? *writer : *reader;
        fields[i].extendee = NULL;
        if (writer) match_field(resolver, &fields[i], reader, waiting);
        list[i] = &fields[i];
    }
    match->message.by_number.at = list;
}

const struct pb_message *pb_match(struct schema_resolver *resolver, const struct pb_message *writer,
                                  const struct pb_message *reader) {
    struct match *waiting = NULL;
    const struct pb_message *message = match_message(resolver, writer, reader, &waiting);
    while (waiting) {
        struct match *match = waiting;
        waiting = match->next;
        match_fields(resolver, match, &waiting);
    }
    return message ?: writer;
}
