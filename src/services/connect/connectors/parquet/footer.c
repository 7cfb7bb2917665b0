/* A file ends with its FileMetaData in Thrift's compact protocol, the length of that, and "PAR1". Nothing
 * points into the footer, so it can grow in place. */
#include "services/connect/connectors/parquet/footer.h"

#include <endian.h>

#include "base/bytes.h"
#include "base/io/fs/file.h"
#include "base/strbuf.h"

enum { TAIL_BYTES = 8, FOOTER_MAX = 256 << 20, STRUCTS_DEPTH_MAX = 8 };
enum thrift_type { STOP, IS_TRUE, IS_FALSE, BYTE, I16, I32, I64, DOUBLE, BINARY, LIST, SET, MAP, STRUCT };

/* From parquet.thrift: the ids of fields, and the values of ConvertedType. */
enum { FILE_VERSION = 1, FILE_SCHEMA = 2, ELEMENT_CONVERTED_TYPE = 6, ELEMENT_LOGICAL_TYPE = 10 };
enum { LOGICAL_MAP = 2, LOGICAL_LIST = 3, CONVERTED_MAP = 1, CONVERTED_LIST = 3 };

struct thrift_reader {
    const uint8_t *at, *end;
    bool has_failed;
};

static uint8_t take_byte(struct thrift_reader *reader) {
    reader->has_failed |= reader->at == reader->end;
    return reader->has_failed ? STOP : *reader->at++;
}

static uint64_t take_varint(struct thrift_reader *reader) {
    uint64_t number = 0;
    int len = get_uvarlong(reader->at, reader->end, &number);
    reader->at += len;
    reader->has_failed |= !len;
    return number;
}

/* Skips a struct of the schema, which has no lists. A field begins with its type, and with the distance from
 * the id before it. Returns the last id. *converted gets its field ELEMENT_CONVERTED_TYPE, if it has that. */
static int skip_struct(struct thrift_reader *reader, int depth, uint64_t *converted) {
    int id = 0;
    for (uint8_t head; (head = take_byte(reader)) != STOP;) {
        enum thrift_type type = head & 15;
        id = head >> 4 ? id + (head >> 4) : (int)(take_varint(reader) / 2);

        uint64_t number = (type >= I16 && type <= I64) || type == BINARY ? take_varint(reader) : type == BYTE;
        if (type == I32 && id == ELEMENT_CONVERTED_TYPE) *converted = number / 2;
        while ((type == BINARY || type == BYTE) && number-- && !reader->has_failed) take_byte(reader);

        if (type == STRUCT && depth < STRUCTS_DEPTH_MAX)
            skip_struct(reader, depth + 1, &(uint64_t){0});
        else
            reader->has_failed |= type == DOUBLE || type > BINARY;
    }
    return id;
}

/* false: it is not such a footer as DuckDB writes. */
static bool add_logical_types(const uint8_t *footer, size_t len, struct strbuf *out) {
    struct thrift_reader reader = {footer, footer + len};
    reader.has_failed |= take_byte(&reader) != (FILE_VERSION << 4 | I32);
    take_varint(&reader);
    reader.has_failed |= take_byte(&reader) != ((FILE_SCHEMA - FILE_VERSION) << 4 | LIST);
    uint64_t elements = take_byte(&reader) >> 4;
    if (elements == 15) elements = take_varint(&reader);

    const uint8_t *copied = footer;
    while (elements-- && !reader.has_failed) {
        uint64_t converted = 0;
        int last_id = skip_struct(&reader, 0, &converted);
        if (last_id >= ELEMENT_LOGICAL_TYPE || (converted != CONVERTED_MAP && converted != CONVERTED_LIST))
            continue;

        /* A union with an empty struct in it goes before the element's STOP. */
        const uint8_t logical[] = {(uint8_t)((ELEMENT_LOGICAL_TYPE - last_id) << 4 | STRUCT),
                                   (converted == CONVERTED_MAP ? LOGICAL_MAP : LOGICAL_LIST) << 4 | STRUCT,
                                   STOP, STOP};
        strbuf_add(out, copied, (size_t)(reader.at - 1 - copied));
        strbuf_add(out, logical, sizeof logical);
        copied = reader.at - 1;
    }
    strbuf_add(out, copied, (size_t)(reader.end - copied));
    return !reader.has_failed;
}

static int rewrite_footer(struct file *file, struct strbuf *old, struct strbuf *new) {
    int64_t tail = file_size(file) - TAIL_BYTES;
    uint32_t len;
    if (tail < 0 || file_pread(file, &len, sizeof len, tail) != sizeof len) return OE_MALFORMED;

    len = le32toh(len);
    uint8_t *footer = strbuf_reserve(old, len);
    if (!footer || len > tail || file_pread(file, footer, len, tail - len) != len ||
        !add_logical_types(footer, len, new))
        return OE_MALFORMED;

    strbuf_add(new, &(uint32_t){htole32((uint32_t) new->len)}, sizeof len);
    strbuf_adds(new, "PAR1");
    return strbuf_ok(new) ? file_pwrite(file, new->s, new->len, tail - len) : OE_NOMEM;
}

int parquet_footer_complete(const char *path, struct connect_error *error) {
    struct file *file;
    int err = fs_open(fs_real(), path, FS_WRITE, &file);
    if (!err) {
        struct strbuf old = {.limit = FOOTER_MAX}, new = old;
        err = rewrite_footer(file, &old, &new);
        strbuf_free(&old);
        strbuf_free(&new);
        file_unref(file);
    }
    return err ? connect_fail(error, OE_AGAIN, "Cannot complete the footer of a Parquet file: %s.",
                              oerr_text(err))
               : 0;
}
