/* The transformations of headers: InsertHeader, DropHeaders and HeaderFrom. */
#include "services/connect/data/text.h"
#include "services/connect/transforms/transform.h"

/* ---- InsertHeader ---- */

struct insert_header {
    struct transform base;
    const char *name;
    struct connect_data data;
};

static const struct connect_key insert_header_keys[] = {
    {"header", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "The header's name."},
    {"value.literal", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "The header's value."},
    {0},
};

static int insert_header_configure(struct transform *transform, const struct connect_config *config) {
    struct insert_header *insert = (struct insert_header *)transform;

    insert->name = connect_config_text(config, "header");
    connect_text_read(kstr_of(connect_config_text(config, "value.literal")), transform->pool,
                      &transform->settings, &transform->text, &insert->data);
    return 0;
}

static int insert_header_apply(struct transform *transform, struct connect_record *record) {
    const struct insert_header *insert = (struct insert_header *)transform;
    return transform_add_header(transform, record, insert->name, insert->data);
}

TRANSFORM(insert_header, KAFKA_TRANSFORMS "InsertHeader", "Adds a header");

/* ---- DropHeaders ---- */

struct drop_headers {
    struct transform base;
    struct name_list names;
};

static const struct connect_key drop_headers_keys[] = {
    {"headers", CONNECT_KEY_LIST, CONNECT_REQUIRED, NULL, "The names of the headers to drop."},
    {0},
};

static int drop_headers_configure(struct transform *transform, const struct connect_config *config) {
    return transform_read_list(transform, config, "headers", true,
                               &((struct drop_headers *)transform)->names);
}

static int drop_headers_apply(struct transform *transform, struct connect_record *record) {
    const struct name_list *names = &((struct drop_headers *)transform)->names;
    struct connect_header *kept = arena_calloc(transform->arena, (size_t)record->headers_n, sizeof *kept);
    if (!kept) return connect_fail_size(transform->error);

    int n = 0;
    for (int i = 0; i < record->headers_n; i++)
        if (name_list_find(names, record->headers[i].name) < 0) kept[n++] = record->headers[i];
    record->headers = kept;
    record->headers_n = n;
    return 0;
}

TRANSFORM(drop_headers, KAFKA_TRANSFORMS "DropHeaders", "Drops headers");

/* ---- HeaderFrom ---- */

struct header_from {
    struct transform base;
    struct name_list fields, headers;
    bool moves;
};

static const struct connect_key header_from_keys[] = {
    {"fields", CONNECT_KEY_LIST, CONNECT_REQUIRED, NULL, "The fields that become headers."},
    {"headers", CONNECT_KEY_LIST, CONNECT_REQUIRED, NULL, "A header's name for each of the fields."},
    {"operation", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "With move, the fields are dropped.",
     "move,copy"},
    TRANSFORM_DEFAULTS_KEY,
    {0},
};

static int header_from_configure(struct transform *transform, const struct connect_config *config) {
    struct header_from *from = (struct header_from *)transform;

    from->moves = connect_config_choice(config, "operation") == 0;
    int err = transform_read_list(transform, config, "fields", true, &from->fields);
    if (!err) err = transform_read_list(transform, config, "headers", true, &from->headers);
    if (err || from->fields.n == from->headers.n) return err;
    return transform_refuse(transform, "headers", "There must be as many headers as fields.");
}

static int plan_move(struct transform *transform, const struct connect_schema *old,
                     struct plan_draft *draft) {
    const struct name_list *moved = &((struct header_from *)transform)->fields;

    for (int i = 0; i < old->fields_n; i++)
        if (name_list_find(moved, kstr_of(old->fields[i].name)) < 0)
            plan_add_field(draft, old->fields[i].name, old->fields[i].schema, i);
    return 0;
}

static int drop_entries(struct transform *transform, const struct name_list *names,
                        struct connect_value *map) {
    const struct connect_value old = *map;
    struct connect_value *items = connect_value_open(CONNECT_MAP, (size_t)old.n, transform->arena, map);
    if (!items) return connect_fail_size(transform->error);

    map->n = 0;
    for (int32_t i = 0; i < old.n; i += 2) {
        if (old.items[i].type == CONNECT_STRING && name_list_find(names, old.items[i].text) >= 0) continue;
        items[map->n++] = old.items[i];
        items[map->n++] = old.items[i + 1];
    }
    return 0;
}

static int header_from_apply(struct transform *transform, struct connect_record *record) {
    const struct header_from *from = (struct header_from *)transform;
    struct connect_data *data = transform_operand(transform, record);

    int err = transform_need_fields(transform, data);
    for (int i = 0; i < from->fields.n && !err; i++) {
        struct connect_data field = transform_member(transform, data, from->fields.at[i]);
        if (data->schema && !field.schema)
            return connect_fail(transform->error, OE_MALFORMED, "There is no field '%s'.",
                                from->fields.at[i]);
        err = transform_add_header(transform, record, from->headers.at[i], field);
    }

    if (err || !from->moves) return err;
    if (!data->schema) return drop_entries(transform, &from->fields, &data->value);
    return transform_reshape(transform, plan_move, data);
}

TRANSFORM_PAIR(header_from, KAFKA_TRANSFORMS "HeaderFrom", "Makes headers of fields");
