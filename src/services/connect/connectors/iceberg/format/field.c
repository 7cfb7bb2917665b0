#include "services/connect/connectors/iceberg/format/field.h"

#include <ctype.h>
#include <strings.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "services/sql/functions/text/text.h"

enum { COMBINING_DOT = 0x307 };

const struct iceberg_type_names iceberg_type_names[] = {
    [ICEBERG_BOOLEAN] = {"boolean", "BOOLEAN"},
    [ICEBERG_INT] = {"int", "INTEGER"},
    [ICEBERG_LONG] = {"long", "BIGINT"},
    [ICEBERG_FLOAT] = {"float", "FLOAT"},
    [ICEBERG_DOUBLE] = {"double", "DOUBLE"},
    [ICEBERG_DECIMAL] = {"decimal", "DECIMAL"},
    [ICEBERG_DATE] = {"date", "DATE"},
    [ICEBERG_TIME] = {"time", "TIME"},
    [ICEBERG_TIMESTAMP] = {"timestamp", "TIMESTAMP"},
    [ICEBERG_TIMESTAMPTZ] = {"timestamptz", "TIMESTAMP WITH TIME ZONE"},
    [ICEBERG_STRING] = {"string", "VARCHAR"},
    [ICEBERG_JSON] = {"string", "VARCHAR"},
    [ICEBERG_UUID] = {"uuid", "UUID"},
    [ICEBERG_BINARY] = {"binary", "BLOB"},
    [ICEBERG_STRUCT] = {"struct", "STRUCT"},
    [ICEBERG_LIST] = {"list", ""},
    [ICEBERG_MAP] = {"map", "MAP"},
};

/* ---- names ---- */

/* Names that Java's toLowerCase or equalsIgnoreCase take for the same are folded alike. The first makes an i
 * and a combining dot of İ. */
static void fold_name(const struct strbuf *name, struct strbuf *out) {
    const unsigned char *bytes = (const unsigned char *)name->s;
    unsigned previous = 0;
    for (size_t at = 0, n; at < name->len; at += n) {
        n = bytes[at] < 0x80 ? 1 : utf8_sequence(bytes + at, name->len - at);
        ASSERT(n);
        unsigned letter = sql_char_lower(sql_char_upper(utf8_get(bytes + at, n)));
        if (letter == COMBINING_DOT && previous == 'i') continue;

        char text[4];
        strbuf_add(out, text, utf8_put(letter, text));
        previous = letter;
    }
}

/* Readers find a column by its id, but some stumble over its name in the file. So punctuation is escaped as
 * Iceberg's own writers do it, and so is the first letter of a name that DuckDB or Arrow uses itself. */
static void escape_name(const char *name, struct strbuf *out) {
    static const char *const special[] = {"file_index",        "file_row_number",  "__duckdb_field_id",
                                          "__filename",        "__fragment_index", "__batch_index",
                                          "__last_in_fragment"};
    bool is_special = false;
    for (size_t i = 0; i < sizeof special / sizeof *special; i++) is_special |= !strcasecmp(name, special[i]);

    for (size_t i = 0; name[i]; i++) {
        unsigned char c = (unsigned char)name[i];
        if ((c < 0x80 && c != '_' && !isalnum(c)) || (is_special && !i))
            strbuf_addf(out, "_x%X", c);
        else
            strbuf_add(out, &c, 1);
    }
}

/* Readers index fields by their paths, so the name a.b cannot stand beside a struct a. */
static bool hides_path(const struct iceberg_field *nested, const struct iceberg_field *other) {
    size_t len = nested->folded.len;
    return iceberg_type_is_nested(nested->type) && !strncmp(nested->folded.s, other->folded.s, len) &&
           other->folded.s[len] == '.';
}

bool iceberg_field_clashes(const struct iceberg_field *parent, const struct iceberg_field *field) {
    for (int i = 0; i < parent->children.n; i++) {
        const struct iceberg_field *other = parent->children.at[i];
        if (!strcmp(field->folded.s, other->folded.s) || !strcasecmp(field->stored.s, other->stored.s) ||
            hides_path(field, other) || hides_path(other, field))
            return true;
    }
    return false;
}

/* ---- the tree ---- */

struct iceberg_field *iceberg_field_create(struct kstr name, enum iceberg_type type, int32_t id) {
    const struct strbuf empty = {.limit = SIZE_MAX};
    struct iceberg_field *field = xmalloc(sizeof *field);
    *field = (struct iceberg_field){
        id, type, .name = empty, .folded = empty, .stored = empty, .doc = empty, .label = empty, .size = 1};
    hashmap_init(&field->by_name, type == ICEBERG_STRUCT ? clock_entropy() : 0);

    strbuf_add(&field->name, name.s, (size_t)name.len);
    fold_name(&field->name, &field->folded);
    escape_name(strbuf_str(&field->name), &field->stored);
    if (field->name.failed || field->folded.failed || field->stored.failed) abort();
    return field;
}

void iceberg_field_attach(struct iceberg_field *parent, struct iceberg_field *field, int index) {
    ASSERT(!field->parent && field->size == 1);
    field->parent = parent;
    vec_insert(&parent->children, index, field);
    hashmap_put(&parent->by_name, field->name.s, field->name.len, field);
    for (struct iceberg_field *above = parent; above; above = above->parent) above->size++;

    if (iceberg_field_is_column(field))
        strbuf_addf(&field->label, ",\"%d\":", field->id);
    else
        strbuf_addf(&field->label, ",\"%s\":", field->stored.s);
    if (!strbuf_ok(&field->label)) abort();
}

void iceberg_field_remove(struct iceberg_field *field) {
    for (int i = field->children.n - 1; i >= 0; i--) iceberg_field_remove(field->children.at[i]);

    struct iceberg_field *parent = field->parent;
    if (parent) {
        int index = parent->children.n - 1;
        while (parent->children.at[index] != field) index--;
        vec_remove(&parent->children, index);
        hashmap_del(&parent->by_name, field->name.s, field->name.len);
        for (struct iceberg_field *above = parent; above; above = above->parent) above->size--;
    }

    vec_free(&field->children);
    vec_free(&field->links);
    hashmap_free(&field->by_name);
    strbuf_free(&field->name);
    strbuf_free(&field->folded);
    strbuf_free(&field->stored);
    strbuf_free(&field->doc);
    strbuf_free(&field->label);
    free(field);
}

struct iceberg_field *iceberg_field_find(const struct iceberg_field *parent, struct kstr name) {
    return name.len > 0 ? hashmap_get(&parent->by_name, name.s, (size_t)name.len) : NULL;
}

struct kstr iceberg_field_spell(const struct iceberg_schema *schema, const struct iceberg_field *parent,
                                struct kstr name, struct iceberg_spelling *room) {
    if (!schema->lowers_names || iceberg_field_find(parent, name) || !parquet_is_name(name)) return name;

    const unsigned char *bytes = (const unsigned char *)name.s;
    size_t len = 0;
    for (size_t at = 0, n; at < (size_t)name.len; at += n) {
        n = bytes[at] < 0x80 ? 1 : utf8_sequence(bytes + at, (size_t)name.len - at);
        len += utf8_put(sql_char_lower(utf8_get(bytes + at, n)), room->text + len);
    }
    ASSERT(len < sizeof room->text);
    room->text[len] = '\0';

    struct kstr lowered = {room->text, (int32_t)len};
    return kstr_equal(lowered, name) ? name : lowered;
}

void iceberg_field_write_path(const struct iceberg_field *parent, struct kstr name, struct strbuf *out) {
    if (parent->parent) iceberg_field_write_path(parent->parent, kstr_of(parent->name.s), out);
    strbuf_add(out, "", 1);
    strbuf_add(out, name.s, (size_t)name.len);
}

const struct iceberg_field *iceberg_field_named(const struct iceberg_field *field) {
    while (field->parent && field->parent->type != ICEBERG_STRUCT) field = field->parent;
    return field;
}
