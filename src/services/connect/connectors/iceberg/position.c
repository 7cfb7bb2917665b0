#include "services/connect/connectors/iceberg/position.h"

#include "base/mem.h"

enum { PARSED_MAX = 64 << 20 };

/* *out stays as it is if the value is absent. */
static bool read_optional(const struct jvalue *value, int64_t least, int64_t *out) {
    return !value || jvalue_integer(value, least, INT64_MAX - 1, out);
}

static bool read_item(const struct jvalue *json, const char *array, uint32_t partition, int64_t least,
                      int64_t *out) {
    return read_optional(jvalue_item(jvalue_get(json, array), partition), least, out);
}

/* Format 4 has the epoch and the checksum of the last record, which may lie before a gap of markers. Before
 * that, the offset could lie before the table's end. */
static bool read_earlier_position(const struct jvalue *json, uint32_t partition, int64_t offset,
                                  struct reader_position *out) {
    int64_t gap = 0, epoch = -1, checksum = -1, end = 0;
    if (!read_item(json, "gaps", partition, 0, &gap) || !read_item(json, "epochs", partition, -1, &epoch) ||
        !read_item(json, "checksums", partition, -1, &checksum) || gap > offset || epoch > INT32_MAX)
        return false;

    if (jvalue_get(json, "read-times")) read_item(json, "overlap-ends", partition, 0, &end);
    bool has_record = checksum >= 0 && gap < offset && end <= offset;
    *out = reader_position_at(end > offset ? end : offset, has_record && !gap ? (int32_t)epoch : -1);
    out->has_checksum = has_record;
    out->checksum = (uint32_t)checksum;
    out->checksum_offset = offset - gap - 1;
    return true;
}

/* Whoever sets the property by hand may change only the offsets. */
static bool read_partitions(const struct jvalue *json, struct iceberg_position *position) {
    for (uint32_t i = 0; i < jvalue_count(jvalue_get(json, "offsets")); i++) {
        int64_t offset = 0;
        const struct jvalue *text = jvalue_item(jvalue_get(json, "positions"), i);
        if (!read_item(json, "offsets", i, 0, &offset)) return false;

        struct reader_position partition = reader_position_of_commit(offset, -1, jvalue_kstr(text));
        if (!text && !read_earlier_position(json, i, offset, &partition)) return false;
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
    const char *tombstones = jvalue_text(jvalue_get(json, "tombstones"));
    if (tombstones) position->tombstones.url = xstrdup(tombstones);

    return read_partitions(json, position) &&
           read_optional(jvalue_get(json, "tombstones-bytes"), 0, &position->tombstones.bytes) &&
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
    json_open_member(json, "offsets", '[');
    for (int i = 0; i < position->partitions.n; i++) json_int(json, NULL, position->partitions.at[i].offset);
    json_close(json, ']');

    char text[POSITION_TEXT_MAX];
    json_open_member(json, "positions", '[');
    for (int i = 0; i < position->partitions.n; i++)
        json_text(json, NULL, reader_position_format(&position->partitions.at[i], text).s);
    json_close(json, ']');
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
    if (position->tombstones.url) {
        json_text(&json, "tombstones", position->tombstones.url);
        json_int(&json, "tombstones-bytes", position->tombstones.bytes);
    }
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
    free(position->tombstones.url);
    vec_free(&position->partitions);
    *position = (struct iceberg_position){0};
}
