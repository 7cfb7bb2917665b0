#include "services/connect/connectors/postgres/source/pgoutput.h"

#include "base/bytes.h"
#include "base/err.h"

#define US_FROM_1970_TO_2000 UINT64_C(946684800000000)

/* After an error it gives zeros and empty texts, so its users check once, at their end. */
struct cursor {
    const char *at, *end;
    int err;
};

static size_t bytes_left(const struct cursor *c) { return (size_t)(c->end - c->at); }

static void fail(struct cursor *c, int err) {
    if (!c->err) c->err = err;
    c->at = c->end;
}

static const char *read_bytes(struct cursor *c, size_t n) {
    static const char zeros[8];
    if (n > bytes_left(c)) {
        fail(c, OE_MALFORMED);
        return zeros;
    }

    c->at += n;
    return c->at - n;
}

static char read_char(struct cursor *c) { return *read_bytes(c, 1); }
static uint16_t read_u16(struct cursor *c) { return get_u16(read_bytes(c, 2)); }
static uint32_t read_u32(struct cursor *c) { return get_u32(read_bytes(c, 4)); }

static int64_t read_lsn(struct cursor *c) {
    int64_t lsn = get_i64(read_bytes(c, 8));
    if (lsn < 0) fail(c, OE_MALFORMED);
    return lsn;
}

static int64_t read_time(struct cursor *c) {
    return (int64_t)(get_u64(read_bytes(c, 8)) + US_FROM_1970_TO_2000);
}

static const char *read_name(struct cursor *c) {
    const char *nul = memchr(c->at, 0, bytes_left(c));
    if (nul) return read_bytes(c, (size_t)(nul - c->at) + 1);

    fail(c, OE_MALFORMED);
    return "";
}

/* Each item takes at least a byte of the message, which bounds the array. */
static void *allocate_items(struct cursor *c, struct arena *arena, size_t n, size_t size) {
    if (n > bytes_left(c)) fail(c, OE_MALFORMED);
    if (c->err) return NULL;

    void *items = arena_alloc(arena, n * size);
    if (!items) fail(c, OE_LIMIT);
    return items;
}

/* ---- frames ---- */

int pgoutput_read_frame(struct kstr bytes, struct pgoutput_frame *frame) {
    if (bytes.len <= 0) return OE_MALFORMED;
    struct cursor c = {bytes.s, bytes.s + bytes.len};

    char kind = read_char(&c);
    if (kind != 'k' && kind != 'w') return OE_MALFORMED;
    *frame = (struct pgoutput_frame){.is_keepalive = kind == 'k', .lsn = read_lsn(&c)};

    if (frame->is_keepalive) {
        read_time(&c);
        frame->wants_reply = read_char(&c);
    } else {
        read_lsn(&c); /* the same again */
        read_time(&c);
        frame->message = (struct kstr){c.at, (int32_t)bytes_left(&c)};
    }
    return c.err;
}

void pgoutput_write_status(char out[PGOUTPUT_STATUS_BYTES], int64_t received_lsn, int64_t confirmed_lsn,
                           int64_t now_ms, bool wants_reply) {
    out[0] = 'r';
    put_i64(out + 1, received_lsn);
    put_i64(out + 9, confirmed_lsn);  /* flushed */
    put_i64(out + 17, confirmed_lsn); /* applied */
    put_u64(out + 25, (uint64_t)now_ms * 1000 - US_FROM_1970_TO_2000);
    out[33] = (char)wants_reply;
}

/* ---- messages ---- */

static void read_relation(struct cursor *c, struct arena *arena, struct pgoutput_relation *relation) {
    relation->id = read_u32(c);
    relation->schema = read_name(c);
    relation->name = read_name(c);
    relation->identity = read_char(c);
    if (!*relation->schema) relation->schema = "pg_catalog";

    int n = read_u16(c);
    struct pgoutput_column *columns = allocate_items(c, arena, (size_t)n, sizeof *columns);
    if (!columns) return;

    for (int i = 0; i < n; i++) {
        columns[i].is_identity = read_char(c) & 1;
        columns[i].name = read_name(c);
        columns[i].type = read_u32(c);
        columns[i].modifier = (int32_t)read_u32(c);
    }
    relation->columns = columns;
    relation->columns_n = n;
}

static void read_row(struct cursor *c, struct arena *arena, struct pgoutput_row *row) {
    row->n = read_u16(c);
    row->values = allocate_items(c, arena, (size_t)row->n, sizeof *row->values);

    for (int i = 0; i < row->n && !c->err; i++) {
        char kind = read_char(c);
        if (kind == 't') {
            uint32_t len = read_u32(c);
            row->values[i] = (struct kstr){read_bytes(c, len), (int32_t)len};
        } else if (kind == 'n' || kind == 'u') {
            row->values[i] = (struct kstr){.len = kind == 'n' ? PGOUTPUT_NULL : PGOUTPUT_UNCHANGED};
        } else {
            fail(c, OE_MALFORMED);
        }
    }
}

/* An old row is tagged K if it has only the identity's columns, and O if it has all. A new one is N. */
static void read_change(struct cursor *c, struct arena *arena, struct pgoutput_message *message) {
    message->relation.id = read_u32(c);

    char tag = read_char(c);
    bool has_old = tag == 'K' || tag == 'O';
    if (has_old && message->kind == PGOUTPUT_INSERT) fail(c, OE_MALFORMED);
    if (!has_old && message->kind == PGOUTPUT_DELETE) fail(c, OE_MALFORMED);
    if (has_old) read_row(c, arena, &message->old_row);
    if (message->kind == PGOUTPUT_DELETE) return;

    if (has_old) tag = read_char(c);
    if (tag != 'N') fail(c, OE_MALFORMED);
    read_row(c, arena, &message->new_row);
}

static void read_truncate(struct cursor *c, struct arena *arena, struct pgoutput_message *message) {
    uint32_t n = read_u32(c);
    read_char(c); /* CASCADE, RESTART IDENTITY */

    uint32_t *ids = allocate_items(c, arena, n, sizeof *ids);
    if (!ids) return;
    for (uint32_t i = 0; i < n; i++) ids[i] = read_u32(c);
    message->truncated = ids;
    message->truncated_n = (int)n;
}

int pgoutput_read_message(struct kstr bytes, struct arena *arena, struct pgoutput_message *message) {
    if (bytes.len <= 0) return OE_MALFORMED;
    struct cursor c = {bytes.s, bytes.s + bytes.len};
    *message = (struct pgoutput_message){.kind = (enum pgoutput_kind)(unsigned char)read_char(&c)};

    switch (message->kind) {
    case PGOUTPUT_BEGIN:
        message->commit_lsn = read_lsn(&c);
        message->time_us = read_time(&c);
        message->xid = read_u32(&c);
        break;
    case PGOUTPUT_COMMIT:
        read_char(&c); /* flags, of which there are none */
        message->commit_lsn = read_lsn(&c);
        message->end_lsn = read_lsn(&c);
        message->time_us = read_time(&c);
        break;
    case PGOUTPUT_ORIGIN:
        message->origin_lsn = get_i64(read_bytes(&c, 8));
        message->origin = read_name(&c);
        break;
    case PGOUTPUT_TYPE: read_bytes(&c, bytes_left(&c)); break; /* the catalog says more */
    case PGOUTPUT_RELATION: read_relation(&c, arena, &message->relation); break;
    case PGOUTPUT_INSERT:
    case PGOUTPUT_UPDATE:
    case PGOUTPUT_DELETE: read_change(&c, arena, message); break;
    case PGOUTPUT_TRUNCATE: read_truncate(&c, arena, message); break;
    default: return OE_MALFORMED;
    }

    if (bytes_left(&c)) fail(&c, OE_MALFORMED);
    return c.err;
}

/* ---- COPY ---- */

/* In place. COPY TO writes no octal or hexadecimal escapes. */
static struct kstr unescape_copy_value(char *text, size_t len) {
    static const char letters[] = "bfnrtv", controls[] = "\b\f\n\r\t\v";

    char *to = memchr(text, '\\', len);
    if (!to) return (struct kstr){text, (int32_t)len};
    if (len == 2 && !memcmp(text, "\\N", 2)) return (struct kstr){.len = PGOUTPUT_NULL};

    for (const char *from = to, *end = text + len; from < end; from++) {
        const char *letter = NULL;
        if (*from == '\\' && from + 1 < end) letter = memchr(letters, *++from, sizeof letters - 1);
        *to++ = *(letter ? &controls[letter - letters] : from);
    }
    return (struct kstr){text, (int32_t)(to - text)};
}

int pgoutput_read_copy_row(struct kstr line, int n, struct arena *arena, struct pgoutput_row *row) {
    if (line.len <= 0 || line.s[line.len - 1] != '\n') return OE_MALFORMED;

    char *at = arena_memdup(arena, line.s, (size_t)line.len);
    *row = (struct pgoutput_row){arena_alloc(arena, (size_t)n * sizeof *row->values), n};
    if (!at || !row->values) return OE_LIMIT;
    if (!n) return line.len == 1 ? 0 : OE_MALFORMED;

    char *end = at + line.len - 1;
    for (int i = 0; i < n; i++) {
        char *tab = memchr(at, '\t', (size_t)(end - at));
        if (!tab != (i == n - 1)) return OE_MALFORMED;

        char *stop = tab ? tab : end;
        row->values[i] = unescape_copy_value(at, (size_t)(stop - at));
        at = stop + 1;
    }
    return 0;
}
