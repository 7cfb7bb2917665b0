#include "cli/records/produce_object.h"

#include <strings.h>

enum { TITLE_LINES_MAX = 20 };

/* ---- records or objects? ---- */

enum member_kind {
    MEMBER_UNKNOWN,
    MEMBER_VALUE,
    MEMBER_TELLING, /* beside a value, it shows that the object is a record */
    MEMBER_OTHER,   /* a member of a record that is just as common in users' own objects */
};

static enum member_kind kind_of_member(const char *name) {
    static const struct {
        char name[16];
        enum member_kind kind;
    } members[] = {
        {"value", MEMBER_VALUE},
        {"key", MEMBER_TELLING},
        {"partition", MEMBER_TELLING},
        {"topic", MEMBER_OTHER},
        {"offset", MEMBER_OTHER},
        {"timestamp", MEMBER_OTHER},
        {"headers", MEMBER_TELLING},
        {"valueBase64", MEMBER_VALUE},
        {"keyBase64", MEMBER_TELLING},
        {"keySchemaId", MEMBER_TELLING},
        {"keyMessage", MEMBER_TELLING},
        {"valueSchemaId", MEMBER_TELLING},
        {"valueMessage", MEMBER_TELLING},
        {"timestampType", MEMBER_TELLING},
        {"cut", MEMBER_OTHER},
    };

    for (size_t i = 0; i < sizeof members / sizeof *members; i++)
        if (!strcasecmp(name, members[i].name)) return members[i].kind;
    return MEMBER_UNKNOWN;
}

static const char *find_member(const struct jvalue *object, enum member_kind kind) {
    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(object, i)); i++)
        if (kind_of_member(member->name.text) == kind) return member->name.text;
    return NULL;
}

const char *object_unknown_member(const struct jvalue *object) { return find_member(object, MEMBER_UNKNOWN); }

bool object_is_users_own(const struct jvalue *object) {
    return object_unknown_member(object) &&
           !(find_member(object, MEMBER_VALUE) && find_member(object, MEMBER_TELLING));
}

bool object_begins_file(struct lines *lines, struct produce_record *scratch) {
    struct json_reader reader;
    char why[PRODUCE_WHY];
    bool is_own = false;
    json_reader_init(&reader, lines);
    lines_look_ahead(lines);

    for (int i = 0; i < TITLE_LINES_MAX && !json_reader_next(&reader); i++) {
        produce_record_reset(scratch);
        int err = produce_parse_json(scratch, reader.text, reader.len, why);
        if (!scratch->object) continue;

        is_own = err != PRODUCE_NO_RECORD && object_is_users_own(scratch->object);
        break;
    }

    lines_rewind(lines);
    json_reader_free(&reader);
    return is_own;
}

/* ---- an object as a record ---- */

/* Appends the key's bytes, or the JSON for its schema. */
static void add_key(const struct object_target *target, struct jvalue key, struct strbuf *out) {
    if (!target->key_id && key.kind == J_STRING) {
        strbuf_add(out, key.text, key.len);
        return;
    }

    /* A key's schema is often a record with that one field. */
    const struct schema_field *field =
        target->key.fields_n == 1 && key.kind != J_OBJECT ? target->key.fields : NULL;
    bool takes_string = field ? field->kind == OUTLINE_STRING : target->key.is_string;
    if (takes_string && key.kind == J_NUMBER) key.kind = J_STRING;

    struct json j = {*out};
    if (field) {
        json_open(&j, '{');
        json_key_bytes(&j, field->name.s, (size_t)field->name.len);
    }
    json_value(&j, NULL, &key);
    if (field) json_close(&j, '}');
    *out = j.out;
}

enum read_result object_finish(const struct object_target *target, const struct jvalue *key,
                               struct lines *lines, struct produce_record *r) {
    r->value_len = r->bytes.len;
    if (!jvalue_is_absent(key)) add_key(target, *key, &r->bytes);
    if (!strbuf_ok(&r->bytes))
        return lines_reject(lines, "the record is too large for this command, whose limit is 1 GiB");

    r->value = r->bytes.s;
    r->value_schema.id = target->value_id;
    if (jvalue_is_absent(key)) return READ_OK;

    r->key = r->bytes.s + r->value_len;
    r->key_len = r->bytes.len - r->value_len;
    r->key_schema.id = target->key_id;
    return READ_OK;
}

enum read_result object_take(const struct object_target *target, const struct json_reader *reader,
                             struct produce_record *r) {
    struct jvalue object;
    char why[JVALUE_WHY];
    if (jvalue_parse(reader->text, reader->len, &r->tree, &object, why))
        return lines_reject(reader->lines, "%s", why);

    const struct jvalue *key = target->key_column ? jvalue_get(&object, target->key_column) : NULL;
    if (target->key_column && !key)
        return lines_reject(reader->lines, "the object has no member '%s', which --key-column names",
                            target->key_column);

    jvalue_print_source((struct kstr){reader->text, (int32_t)reader->len}, 0, &r->bytes);
    return object_finish(target, key, reader->lines, r);
}
