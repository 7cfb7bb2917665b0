#include "services/connect/connectors/iceberg/position.h"

#include "base/mem.h"

enum { PARSED_MAX = 64 << 20 };

/* *out stays as it is if the value is absent. */
static bool read_optional(const struct jvalue *value, int64_t least, int64_t *out) {
    return !value || jvalue_integer(value, least, INT64_MAX - 1, out);
}

/* The arrays with an item for each partition. */
static const struct partition_array {
    const char *name;
    size_t offset;
    int64_t least; /* also the value of an array that is left out */
} arrays[] = {
    {"offsets", offsetof(struct sink_bookmark, offset), 0},
    {"timestamps", offsetof(struct sink_bookmark, newest_ms), -1},
    {"first-offsets", offsetof(struct sink_bookmark, first_offset), 0},
    {"gaps", offsetof(struct sink_bookmark, gap), 0},
    {"epochs", offsetof(struct sink_bookmark, epoch), -1},
    {"checksums", offsetof(struct sink_bookmark, checksum), -1},
    {0},
};

static int64_t *item_of(const struct partition_array *array, struct sink_bookmark *partition) {
    return (int64_t *)((char *)partition + array->offset);
}

/* An earlier version kept timestamps that cannot be compared with the log's, and its offset could lie before
 * the table's end. */
static struct sink_bookmark read_earlier_bookmark(const struct jvalue *json, uint32_t partition,
                                                  int64_t offset) {
    int64_t end = 0;
    read_optional(jvalue_item(jvalue_get(json, "overlap-ends"), partition), 0, &end);
    return sink_bookmark_at(end > offset ? end : offset, -1);
}

static bool read_partitions(const struct jvalue *json, struct iceberg_position *position) {
    for (uint32_t i = 0; i < jvalue_count(jvalue_get(json, "offsets")); i++) {
        struct sink_bookmark partition = sink_bookmark_at(0, -1);
        for (const struct partition_array *array = arrays; array->name; array++)
            if (!read_optional(jvalue_item(jvalue_get(json, array->name), i), array->least,
                               item_of(array, &partition)))
                return false;
        if (partition.gap > partition.offset || partition.epoch > INT32_MAX) return false;

        if (jvalue_get(json, "read-times")) partition = read_earlier_bookmark(json, i, partition.offset);
        vec_push(&position->partitions, partition);
    }
    return position->partitions.n > 0;
}

static bool read_members(const struct jvalue *json, struct iceberg_position *position) {
    const char *topic = jvalue_text(jvalue_get(json, "topic")),
               *id = jvalue_text(jvalue_get(json, "topic-id"));
    const char *former_id = jvalue_text(jvalue_get(json, "former-topic-id"));
    if (!topic || !id || uuid_parse(id, &position->topic_id)) return false;
    if (former_id && uuid_parse(former_id, &position->former_topic_id)) return false;

    position->topic = xstrdup(topic);
    position->upserts = jvalue_is(jvalue_get(json, "upserts"), J_TRUE);
    return read_partitions(json, position) &&
           read_optional(jvalue_get(json, "key-form"), 0, &position->key_form) &&
           read_optional(jvalue_get(json, "misfits"), 0, &position->misfits) &&
           read_optional(jvalue_get(json, "misfit-ms"), 0, &position->misfit_ms);
}

int iceberg_position_read(const struct iceberg_metadata *metadata, struct iceberg_position *position) {
    *position = (struct iceberg_position){0};
    const char *text = iceberg_metadata_property(metadata, ICEBERG_POSITION_PROPERTY);
    if (!text) return OE_NOTFOUND;

    struct arena arena;
    arena_init(&arena, PARSED_MAX);
    bool is_valid =
        read_members(jvalue_load(text, strlen(text), (struct jvalue_rules){0}, &arena, NULL), position);
    arena_free(&arena);
    return is_valid ? 0 : OE_MALFORMED;
}

static void write_partitions(const struct iceberg_position *position, struct json *json) {
    struct sink_bookmark *partitions = position->partitions.at;
    int n = position->partitions.n;

    for (const struct partition_array *array = arrays; array->name; array++) {
        bool is_needed = array == arrays;
        for (int i = 0; i < n; i++) is_needed |= *item_of(array, &partitions[i]) != array->least;
        if (!is_needed) continue;

        json_open_member(json, array->name, '[');
        for (int i = 0; i < n; i++) json_int(json, NULL, *item_of(array, &partitions[i]));
        json_close(json, ']');
    }
}

char *iceberg_position_print(const struct iceberg_position *position) {
    char id[UUID_TEXT];
    struct json json;
    json_init(&json);
    json_open(&json, '{');

    json_text(&json, "topic", position->topic);
    json_text(&json, "topic-id", uuid_format(&position->topic_id, id));
    if (!uuid_is_zero(&position->former_topic_id))
        json_text(&json, "former-topic-id", uuid_format(&position->former_topic_id, id));
    json_bool(&json, "upserts", position->upserts);
    write_partitions(position, &json);
    if (position->key_form) json_int(&json, "key-form", position->key_form);
    if (position->misfits) {
        json_int(&json, "misfits", position->misfits);
        json_int(&json, "misfit-ms", position->misfit_ms);
    }

    json_close(&json, '}');
    if (!strbuf_ok(&json.out)) abort();
    return strbuf_detach(&json.out);
}

void iceberg_position_free(struct iceberg_position *position) {
    free(position->topic);
    vec_free(&position->partitions);
    *position = (struct iceberg_position){0};
}
