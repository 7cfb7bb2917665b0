#include "services/connect/connectors/postgres/source/masks.h"

#include <openssl/evp.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/number.h"
#include "base/utf8.h"

#define SALT_MARK ".with.salt."

enum { LENGTH_MAX = 1 << 24, MODIFIER_HEADER = 4 };

/* ---- configuring ---- */

/* "12.chars". `text` may be NULL. */
static bool parse_length(const char *text, int32_t *length) {
    const char *dot = text ? strchr(text, '.') : NULL;
    int64_t number;
    if (!dot || strcmp(dot, ".chars") != 0 ||
        number_parse((struct kstr){text, (int32_t)(dot - text)}, 0, LENGTH_MAX, &number))
        return false;

    *length = (int32_t)number;
    return true;
}

/* "v2.SHA-256.with.salt.pepper". `text` may be NULL. */
static bool parse_hash(const char *text, struct cdc_mask *mask) {
    if (!text) return false;

    const char *after_version = connect_name_after(text, "v2.");
    mask->hashes_java_string = !after_version;
    if (after_version) text = after_version;

    const char *mark = strstr(text, SALT_MARK);
    if (!mark) return false;
    mask->salt = mark + strlen(SALT_MARK);
    snprintf(mask->algorithm, sizeof mask->algorithm, "%.*s", (int)(mark - text), text);

    uint8_t digest[EVP_MAX_MD_SIZE];
    return *mask->salt && EVP_Q_digest(NULL, mask->algorithm, NULL, "", 0, digest, NULL);
}

int cdc_mask_parse(struct cdc_mask *mask, struct connect_error *error) {
    if (parse_length(connect_name_after(mask->key, "column.truncate.to."), &mask->length))
        mask->kind = CDC_MASK_TRUNCATE;
    else if (parse_length(connect_name_after(mask->key, "column.mask.with."), &mask->length))
        mask->kind = CDC_MASK_ASTERISKS;
    else if (parse_hash(connect_name_after(mask->key, "column.mask.hash."), mask))
        mask->kind = CDC_MASK_HASH;
    else
        return connect_fail(
            error, OE_INVALID,
            "Expected column.truncate.to.N.chars, column.mask.with.N.chars or "
            "column.mask.hash[.v2].ALGORITHM.with.salt.SALT, with an algorithm such as SHA-256.");
    return 0;
}

int cdc_mask_name_length(const struct cdc_mask *mask) {
    const char *mark = strstr(mask->key, SALT_MARK);
    return mark ? (int)(mark - mask->key) : (int)strlen(mask->key);
}

enum cdc_protection cdc_protection_of_name(const struct cdc_settings *settings, const char *schema,
                                           const char *table, const char *column) {
    if (cdc_patterns_find(&settings->columns.exclude, schema, table, column) >= 0) return CDC_HIDDEN;

    enum cdc_protection protection = CDC_UNPROTECTED;
    for (int i = 0; i < settings->masks.n && protection != CDC_HIDDEN; i++) {
        const struct cdc_mask *mask = &settings->masks.at[i];
        if (cdc_patterns_find(&mask->columns, schema, table, column) >= 0)
            protection = mask->kind == CDC_MASK_TRUNCATE ? CDC_SHORTENED : CDC_HIDDEN;
    }
    return protection;
}

enum cdc_protection cdc_protection_in_table(const struct cdc_table *table,
                                            const struct cdc_settings *settings, const char *column) {
    enum cdc_protection most = cdc_protection_of_name(settings, table->schema, table->name, column);
    for (int i = 0; i < table->parents.n; i++) {
        const struct cdc_parent *parent = &table->parents.at[i];
        enum cdc_protection inherited =
            cdc_protection_of_name(settings, parent->schema, parent->name, column);
        if (inherited > most) most = inherited;
    }
    return most;
}

int cdc_count_hidden_columns(const struct cdc_table *table, const struct cdc_settings *settings) {
    int hidden = 0;
    for (int i = 0; i < table->columns_n; i++)
        hidden += cdc_protection_in_table(table, settings, table->columns[i].name) != CDC_UNPROTECTED;
    return hidden;
}

int cdc_mask_choose(const struct cdc_table *table, struct cdc_column *column,
                    const struct cdc_settings *settings, struct connect_error *error) {
    bool is_text = column->type.kind == CDC_TEXT && !column->type.is_array && !column->type.name;

    for (int i = 0; i < settings->masks.n && column->is_in_value; i++) {
        const struct cdc_mask *mask = &settings->masks.at[i];
        if (!cdc_table_matches(table, &mask->columns, column->name)) continue;

        /* Debezium would send it unmasked. */
        if (!is_text && mask->kind != CDC_MASK_TRUNCATE)
            return connect_fail(error, OE_INVALID,
                                "Cannot mask the column %s of %s, because it is not text. List it in "
                                "column.exclude.list instead.",
                                column->name, table->qualified_name);
        if (is_text && (!column->mask || mask->kind > column->mask->kind)) column->mask = mask;
    }

    /* The schema must not show what the rows hide. */
    if (column->mask) column->default_expression = column->initial_value = NULL;
    return 0;
}

/* ---- values ---- */

static int32_t bytes_of_first_characters(struct kstr text, int32_t characters) {
    for (int32_t i = 0; i < text.len; i++)
        if ((text.s[i] & 0xc0) != 0x80 && characters-- == 0) return i;
    return text.len;
}

/* What Java's ObjectOutputStream writes for a string. A character of four bytes becomes two surrogates. */
static void add_java_string(struct strbuf *out, struct kstr text) {
    const uint8_t *bytes = (const uint8_t *)text.s;
    uint64_t len = (uint64_t)text.len;
    for (int32_t i = 0; i < text.len; i++)
        if (bytes[i] >= 0xf0) len += 2;

    bool is_long = len > UINT16_MAX;
    const uint8_t header[] = {0xac, 0xed, 0, 5, is_long ? 0x7c : 0x74};
    strbuf_add(out, (const char *)header, sizeof header);
    for (int shift = is_long ? 56 : 8; shift >= 0; shift -= 8)
        strbuf_add(out, &(char){(char)(len >> shift)}, 1);

    for (int32_t i = 0; i < text.len;) {
        if (bytes[i] < 0xf0 || text.len - i < 4) {
            strbuf_add(out, &text.s[i++], 1);
            continue;
        }

        char surrogate[4];
        unsigned code = utf8_get(bytes + i, 4) - 0x10000;
        strbuf_add(out, surrogate, utf8_put(0xd800 + (code >> 10), surrogate));
        strbuf_add(out, surrogate, utf8_put(0xdc00 + (code & 0x3ff), surrogate));
        i += 4;
    }
}

static int hash_text(const struct cdc_column *column, struct arena *arena, struct kstr *text) {
    const struct cdc_mask *mask = column->mask;
    struct strbuf salted;
    strbuf_init(&salted, INT32_MAX);
    strbuf_adds(&salted, mask->salt);
    if (mask->hashes_java_string)
        add_java_string(&salted, *text);
    else
        strbuf_add(&salted, text->s, (size_t)text->len);

    uint8_t digest[EVP_MAX_MD_SIZE];
    size_t size = 0;
    bool is_hashed =
        strbuf_ok(&salted) && EVP_Q_digest(NULL, mask->algorithm, NULL, salted.s, salted.len, digest, &size);
    strbuf_free(&salted);
    char *hex = is_hashed ? arena_alloc(arena, 2 * size + 1) : NULL;
    if (!hex) return OE_LIMIT;

    for (size_t i = 0; i < size; i++) snprintf(hex + 2 * i, 3, "%02x", digest[i]);
    *text = (struct kstr){hex, (int32_t)(2 * size)};

    /* The hash must fit into a copy of a varchar(n). */
    int32_t declared = column->type.modifier - MODIFIER_HEADER;
    if (declared > 0 && declared < text->len) text->len = declared;
    return 0;
}

int cdc_mask_apply(const struct cdc_column *column, const struct cdc_modes *modes, struct arena *arena,
                   struct connect_value *value) {
    const struct cdc_mask *mask = column->mask;
    ASSERT(value->type == CONNECT_NULL || value->type == CONNECT_STRING);

    if (mask->kind == CDC_MASK_ASTERISKS) {
        char *asterisks = arena_alloc(arena, (size_t)mask->length + 1);
        if (!asterisks) return OE_LIMIT;
        memset(asterisks, '*', (size_t)mask->length);
        *value = connect_string((struct kstr){asterisks, mask->length});
        return 0;
    }

    /* A sink must still recognize the placeholder of an unchanged value. */
    if (value->type == CONNECT_NULL || kstr_equal(value->text, modes->placeholder)) return 0;
    if (mask->kind == CDC_MASK_HASH) return hash_text(column, arena, &value->text);

    value->text.len = bytes_of_first_characters(value->text, mask->length);
    return 0;
}
