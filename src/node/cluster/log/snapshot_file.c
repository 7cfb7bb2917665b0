/* See snapshot_file.h. */
#include "node/cluster/log/snapshot_file.h"

#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/sort.h"
#include "base/vec.h"
#include "kafka/record/batch.h"
#include "node/cluster/image/snapshot.h"
#include "records/control.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WRITE_LIMIT = 2000 << 20, CONTROL_MEMORY = 64 << 10 };

static const char suffix[] = ".checkpoint", part[] = ".checkpoint.part";
static const char deleted[] = ".checkpoint.deleted"; /* how the reference marks files to be deleted */

void snapshot_name(struct snapshot_id id, char name[SNAPSHOT_NAME]) {
    snprintf(name, SNAPSHOT_NAME, "%020lld-%010d%s", (long long)id.offset, id.epoch, suffix);
}

struct listing {
    VEC(struct snapshot_id) ids;
    VEC(char *) parts;
};

static bool digits(const char *s, int n, int64_t *v) {
    *v = 0;
    for (int i = 0; i < n; i++) {
        if (s[i] < '0' || s[i] > '9' || *v > (INT64_MAX - 9) / 10) return false;
        *v = *v * 10 + (s[i] - '0');
    }
    return true;
}

static void see_name(void *to, const char *name, bool is_dir) {
    struct listing *l = to;
    int64_t offset, epoch;
    if (is_dir) return;
    if (str_ends_with(name, part) || str_ends_with(name, deleted)) {
        vec_push(&l->parts, xstrdup(name));
        return;
    }
    if (strlen(name) != 31 + sizeof suffix - 1 || strcmp(name + 31, suffix) != 0) return;
    if (!digits(name, 20, &offset) || name[20] != '-' || !digits(name + 21, 10, &epoch) || epoch > INT32_MAX)
        return;
    vec_push(&l->ids, (struct snapshot_id){offset, (int32_t)epoch});
}

int snapshot_list(struct fs *fs, const char *dir, struct snapshot_id **ids, int32_t *n) {
    struct listing l = {0};
    int err = fs_list(fs, dir, see_name, &l);
    for (int32_t i = 0; i < l.parts.n; i++) {
        char *path = xasprintf("%s/%s", dir, l.parts.at[i]);
        if (!err && fs_unlink(fs, path)) LOG_WARN("kraft", "%s cannot be deleted", path);
        free(path);
        free(l.parts.at[i]);
    }
    vec_free(&l.parts);
    sort_by_two(l.ids.at, l.ids.n, offset, epoch);
    *ids = l.ids.at;
    *n = l.ids.n;
    return err == OE_NOTFOUND ? 0 : err;
}

/* ---- writing ---- */

struct writing {
    struct file *file;
    int64_t position, offset; /* where the next batch goes; offsets begin at 0, as in the reference */
    int32_t epoch;
    int64_t now_ms;
    struct strbuf batches;      /* that are not written yet */
    struct record_list records; /* likewise, of an image */
    int err;                    /* the error from writing out those two buffers */
};

static int write_batches(struct writing *out) {
    int err = file_pwrite(out->file, out->batches.s, out->batches.len, out->position);
    out->position += (int64_t)out->batches.len;
    out->batches.len = 0;
    return err;
}

static int add_header(struct writing *out, const struct snapshot_content *c) {
    struct writer w;
    struct control_value v[3];
    size_t at[4] = {0};
    int32_t n = 0;
    writer_init(&w, CONTROL_MEMORY);
    struct snapshot_header_record header = {.last_contained_log_timestamp = c->last_timestamp};
    int err = snapshot_header_record_encode(&header, &w, 0);
    v[n++].type = CONTROL_SNAPSHOT_HEADER;
    at[n] = writer_len(&w);
    if (!err && c->kraft_version >= 1) {
        struct kraft_version_record version = {.kraft_version = c->kraft_version};
        err = kraft_version_record_encode(&version, &w, 0);
        v[n++].type = CONTROL_KRAFT_VERSION;
        at[n] = writer_len(&w);
    }
    if (!err && c->kraft_version >= 1 && c->voters) {
        err = voters_encode(c->voters, &w);
        v[n++].type = CONTROL_KRAFT_VOTERS;
        at[n] = writer_len(&w);
    }
    for (int32_t i = 0; i < n; i++) {
        v[i].value = w.buf + at[i];
        v[i].len = at[i + 1] - at[i];
    }
    if (!err) err = batches_control(v, n, 0, out->epoch, out->now_ms, &out->batches);
    out->offset = n;
    writer_free(&w);
    return err;
}

static int add_records(struct writing *out, const struct record_list *records) {
    if (!record_list_ok(records)) return OE_LIMIT;

    int err = batches_build(records, out->offset, out->epoch, out->now_ms, &out->batches);
    out->offset += records->n;
    return err;
}

static void drain_records(struct record_list *records) {
    struct writing *out = container_of(records, struct writing, records);
    if (!out->err) out->err = add_records(out, records);
    if (!out->err) out->err = write_batches(out);
}

static int add_image(struct writing *out, const struct image *image) {
    record_list_init(&out->records);
    out->records.drain = drain_records;
    image_write(image, &out->records);

    int err = out->err ? out->err : add_records(out, &out->records);
    record_list_free(&out->records);
    return err;
}

static int add_footer(struct writing *out) {
    struct writer w;
    writer_init(&w, CONTROL_MEMORY);
    int err = snapshot_footer_record_encode(&(struct snapshot_footer_record){0}, &w, 0);

    struct control_value footer = {CONTROL_SNAPSHOT_FOOTER, w.buf, writer_len(&w)};
    if (!err) err = batches_control(&footer, 1, out->offset, out->epoch, out->now_ms, &out->batches);
    writer_free(&w);
    return err;
}

static int write_content(struct writing *out, const struct snapshot_content *c) {
    strbuf_init(&out->batches, WRITE_LIMIT);
    int err = add_header(out, c);
    if (!err) err = c->records ? add_records(out, c->records) : add_image(out, c->image);
    if (!err) err = add_footer(out);
    if (!err) err = write_batches(out);
    strbuf_free(&out->batches);
    return err;
}

int snapshot_write(struct fs *fs, const char *dir, const char *name, int32_t epoch,
                   const struct snapshot_content *c, int64_t now_ms, bool durable) {
    ASSERT(str_ends_with(name, suffix));
    char *path = xasprintf("%s/%s", dir, name), *temporary = xasprintf("%s.part", path);

    struct writing out = {.epoch = epoch, .now_ms = now_ms};
    int err = fs_open(fs, temporary, FS_WRITE | FS_CREATE | FS_TRUNC, &out.file);
    if (!err) err = write_content(&out, c);
    if (!err && durable) err = file_datasync(out.file);
    file_unref(out.file);

    if (!err) err = fs_rename(fs, temporary, path);
    if (err) fs_unlink(fs, temporary); /* if the disk is full, the log needs the space */
    if (!err && durable) err = fs_sync_dir(fs, dir);
    free(path);
    free(temporary);
    return err;
}

/* ---- reading ---- */

struct reading {
    struct snapshot_read *s;
    int (*record)(void *ctx, const uint8_t *value, size_t len);
    void *ctx;
    bool header, footer;
};

static int read_control(struct reading *r, enum control_type type, const uint8_t *value, size_t len) {
    uint8_t memory[256];
    struct arena a;
    struct reader in = reader_of(value, len);
    struct snapshot_header_record header;
    struct kraft_version_record version;
    int err = 0;
    arena_init_with(&a, memory, sizeof memory, sizeof memory);
    switch (type) {
    case CONTROL_SNAPSHOT_HEADER:
        if (!(err = snapshot_header_record_decode(&header, &in, 0, &a)))
            r->s->last_timestamp = header.last_contained_log_timestamp;
        r->header = true;
        break;
    case CONTROL_SNAPSHOT_FOOTER: r->footer = true; break;
    case CONTROL_KRAFT_VERSION:
        if (!(err = kraft_version_record_decode(&version, &in, 0, &a)))
            r->s->kraft_version = version.kraft_version;
        break;
    case CONTROL_KRAFT_VOTERS:
        err = voters_decode(value, len, &r->s->voters);
        r->s->has_voters = true;
        break;
    default: break;
    }
    arena_free(&a);
    return err == OE_UNSUPPORTED ? err : err ? OE_CORRUPT : 0;
}

static int see_control(void *ctx, int64_t offset, enum control_type type, const uint8_t *value, size_t len) {
    struct reading *r = ctx;
    if (r->footer || r->header == (type == CONTROL_SNAPSHOT_HEADER))
        return OE_CORRUPT; /* one header at the beginning, nothing after the footer */
    return read_control(r, type, value, len);
}

static int see_record(void *ctx, int64_t offset, int32_t epoch, int64_t timestamp, const uint8_t *value,
                      size_t len) {
    struct reading *r = ctx;
    return r->header && !r->footer ? r->record(r->ctx, value, len) : OE_CORRUPT;
}

int snapshot_read(struct fs *fs, const char *path, struct codec *codec,
                  int (*record)(void *ctx, const uint8_t *value, size_t len), void *ctx,
                  struct snapshot_read *s) {
    struct file *f;
    *s = (struct snapshot_read){0};
    int err = fs_open(fs, path, FS_READ, &f);
    if (err) return err;

    struct reading r = {.s = s, .record = record, .ctx = ctx};
    struct batch_visitor v = {.ctx = &r, .record = see_record, .control = see_control};
    s->size = file_size(f);
    err = s->size < 0 ? (int)s->size : batches_walk_file(f, s->size, codec, &v);
    file_unref(f);
    return err || (r.header && r.footer) ? err : OE_CORRUPT;
}
