#include "services/connect/connectors/iceberg/writer/batch.h"

#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/mem.h"
#include "base/sort.h"
#include "base/time/calendar.h"
#include "services/connect/connectors/iceberg/table/transfer.h"

enum {
    HOUR_MS = 3600000,
    SAVE_BYTES = 256 << 10, /* bytes of lines saved at a time, so that the same memory is reused */
    FILE_BYTES = 4096,      /* what a file costs besides its lines, mostly for its entry in a manifest */
    SMALL_FILES_MAX = 100,  /* in one commit: those with less than SAVE_BYTES of lines */
    SLOTS_PER_KEY_MAX = 4,  /* in the table that finds a batch's replaced rows */
};

struct pending_file {
    int64_t partition;
    char *path; /* the file that holds its earlier lines; NULL: it has none */
    int64_t saved_bytes;
    struct strbuf lines;
    size_t longest_line;
};

struct keyed_row {
    struct kbytes key; /* its identity */
    int64_t timestamp;
    int32_t partition;
    uint32_t line_len : 31; /* 0: a tombstone */
    uint32_t is_replaced : 1;
};

struct key_slot {
    uint32_t hash;
    int32_t row; /* 1 + its index; 0: the slot is free */
};

void iceberg_batch_init(struct iceberg_batch *batch, struct iceberg_workspace *workspace,
                        struct iceberg_schema *schema, enum object_period period,
                        struct key_identifier *identifier) {
    ASSERT(!identifier || period == PERIOD_NONE);
    *batch = (struct iceberg_batch){schema, .workspace = workspace, .period = period,
                                    .identifier = identifier, .upserts = identifier != NULL};
    hashmap_init(&batch->files, clock_entropy());
    arena_init(&batch->keys, SIZE_MAX);
    strbuf_init(&batch->key_text, OUTPUT_RECORD_MAX);
}

static void drop_lines(struct pending_file *file) {
    if (file->path) fs_unlink(fs_real(), file->path);
    free(file->path);
    file->path = NULL;
    file->saved_bytes = 0;
    strbuf_free(&file->lines);
}

void iceberg_batch_free(struct iceberg_batch *batch) {
    if (!batch->schema) return;

    hashmap_each (struct pending_file, file, &batch->files) drop_lines(file);
    hashmap_free_with_values(&batch->files);
    vec_free(&batch->keyed_rows);
    arena_free(&batch->keys);
    strbuf_free(&batch->key_text);
    iceberg_schema_free(batch->schema);
    *batch = (struct iceberg_batch){0};
}

/* ---- adding ---- */

static struct pending_file *add_file(struct iceberg_batch *batch, int64_t partition) {
    struct pending_file *file = xmalloc(sizeof *file);
    *file = (struct pending_file){partition, .lines.limit = OBJECT_SIZE_MAX};
    hashmap_put(&batch->files, &file->partition, sizeof file->partition, file);
    return file;
}

static struct pending_file *find_file(struct iceberg_batch *batch, int64_t timestamp) {
    int64_t partition = ICEBERG_NULL;
    if (batch->period != PERIOD_NONE && timestamp >= 0)
        partition = batch->period == PERIOD_DAY ? timestamp / CALENDAR_DAY_MS : timestamp / HOUR_MS;
    if (batch->last_file && batch->last_file->partition == partition) return batch->last_file;

    struct pending_file *file = hashmap_get(&batch->files, &partition, sizeof partition);
    if (!file) {
        file = add_file(batch, partition);
        if (batch->last_file) batch->bytes += FILE_BYTES;
    }
    batch->last_file = file;
    return file;
}

/* A key is the stored bytes, unless a transformation such as ValueToKey has made another. */
static int read_key(struct iceberg_batch *batch, struct iceberg_row *row, struct connect_error *error) {
    const struct connect_data *key = &row->record->key;
    row->key = KBYTES_NULL;
    if (key->value.type == CONNECT_BYTES) {
        row->key = (struct kbytes){(const uint8_t *)(key->value.text.s ?: ""), key->value.text.len};
    } else if (key->value.type != CONNECT_NULL) {
        strbuf_reset(&batch->key_text);
        if (output_write_text(key, &batch->key_text, error)) return OE_MALFORMED;
        if (!strbuf_ok(&batch->key_text)) return connect_fail_size(error);
        row->key =
            (struct kbytes){(const uint8_t *)strbuf_str(&batch->key_text), (int32_t)batch->key_text.len};
    }

    if (batch->upserts && row->key.len < 0)
        return connect_fail(error, OE_MALFORMED,
                            "The record has no key, which iceberg.tables.upsert-mode-enabled needs. "
                            "ValueToKey can make one of the value's fields.");
    if (batch->upserts && row->key.len > ICEBERG_KEY_MAX)
        return connect_fail(error, OE_MALFORMED, "For upserts, a key may have at most %d MiB.",
                            ICEBERG_KEY_MAX >> 20);
    return batch->upserts ? key_identify(batch->identifier, row->key, &batch->last_key, error) : 0;
}

static int fail_memory(struct connect_error *error) {
    return connect_fail(error, OE_AGAIN,
                        "There is no memory for the next commit's rows. Lower file.max.bytes.");
}

static int save_lines(const struct iceberg_batch *batch, struct pending_file *file,
                      struct connect_error *error) {
    int64_t at = file->saved_bytes;
    file->saved_bytes += (int64_t)file->lines.len;
    return iceberg_workspace_append(batch->workspace, &file->lines, &file->path, at, error);
}

static int save_lines_early(struct iceberg_batch *batch, struct pending_file *file,
                            struct connect_error *error) {
    if (!batch->stays_in_memory)
        batch->stays_in_memory = iceberg_workspace_is_short_of_space(batch->workspace);
    return batch->stays_in_memory ? 0 : save_lines(batch, file, error);
}

static int note_key(struct iceberg_batch *batch, const struct iceberg_row *row, size_t line_len,
                    struct connect_error *error) {
    const struct connect_record *record = row->record;
    struct kbytes key = batch->last_key.bytes;
    key.p = (const uint8_t *)arena_strndup(&batch->keys, (const char *)key.p, (size_t)key.len);
    if (!key.p) return fail_memory(error);

    batch->has_schemas |= batch->last_key.has_schema;
    vec_push(&batch->keyed_rows,
             (struct keyed_row){key, record->timestamp, record->origin.partition, line_len & INT32_MAX});
    batch->bytes += (size_t)key.len + sizeof(struct keyed_row) + SLOTS_PER_KEY_MAX * sizeof(struct key_slot);
    return 0;
}

int iceberg_batch_add(struct iceberg_batch *batch, struct iceberg_row *row, struct connect_error *error) {
    const struct connect_record *record = row->record;
    ASSERT(batch->upserts == (row->placeholder != NULL));
    int err = read_key(batch, row, error);
    if (err) return err;

    struct pending_file *file = find_file(batch, record->timestamp);
    size_t start = file->lines.len;
    bool is_delete = batch->upserts && record->value.value.type == CONNECT_NULL;
    if (!is_delete) err = iceberg_row_write(batch->schema, row, &file->lines, error);
    if (!strbuf_ok(&file->lines)) return fail_memory(error);
    if (err) {
        file->lines.len = start;
        return err;
    }

    size_t len = file->lines.len - start;
    if (len > file->longest_line) file->longest_line = len;
    batch->bytes += len;
    if (batch->upserts) err = note_key(batch, row, len, error);
    return !err && file->lines.len >= SAVE_BYTES ? save_lines_early(batch, file, error) : err;
}

void iceberg_batch_truncate(struct iceberg_batch *batch) {
    ASSERT(batch->upserts);
    drop_lines(find_file(batch, -1));
    batch->keyed_rows.n = 0;
    batch->truncates = true;
    batch->bytes += FILE_BYTES; /* for the delete file; the dropped keys' memory is not returned */
}

/* ---- pooling ---- */

static bool is_small(const struct pending_file *file) { return !file->path && file->lines.len < SAVE_BYTES; }

bool iceberg_batch_is_scattered(const struct iceberg_batch *batch) {
    int small = 0;
    hashmap_each (struct pending_file, file, &batch->files) small += is_small(file);
    return small > SMALL_FILES_MAX;
}

int iceberg_batch_pool(struct iceberg_batch *batch, struct connect_error *error) {
    ASSERT(batch->period != PERIOD_NONE);
    VEC(struct pending_file) small = {0};
    hashmap_each (struct pending_file, file, &batch->files) {
        if (!is_small(file)) continue;
        vec_push(&small, *file);
        file->lines = (struct strbuf){0};
    }

    /* In the order of time, so that readers can still skip row groups. */
    sort_by(small.at, (size_t)small.n, partition);
    struct pending_file *pool = add_file(batch, ICEBERG_POOLED);
    int err = 0;
    vec_each (file, &small) {
        strbuf_add(&pool->lines, strbuf_str(&file->lines), file->lines.len);
        strbuf_free(&file->lines);
        if (file->longest_line > pool->longest_line) pool->longest_line = file->longest_line;

        if (!err && !strbuf_ok(&pool->lines)) err = fail_memory(error);
        if (!err && pool->lines.len >= SAVE_BYTES) err = save_lines(batch, pool, error);
    }
    vec_free(&small);
    return err;
}

/* ---- writing ---- */

/* The slot with this key, or the free one where it belongs. */
static struct key_slot *find_slot(const struct iceberg_batch *batch, struct key_slot *slots, size_t mask,
                                  struct kbytes key, uint32_t hash) {
    for (size_t i = hash;; i++) {
        struct key_slot *slot = &slots[i & mask];
        if (!slot->row) return slot;
        if (slot->hash != hash) continue;

        struct kbytes known = batch->keyed_rows.at[slot->row - 1].key;
        if (known.len == key.len && !memcmp(known.p, key.p, (size_t)key.len)) return slot;
    }
}

/* By the rule of table/key_index.c. Returns the number of keys. A struct hashmap would take four times the
 * memory, and most of the time for growing. */
static int64_t mark_replaced_rows(struct iceberg_batch *batch) {
    size_t slots_n = 1;
    while (slots_n < (size_t)batch->keyed_rows.n * SLOTS_PER_KEY_MAX / 2) slots_n *= 2;
    struct key_slot *slots = xcalloc(slots_n, sizeof *slots);
    uint64_t seed = clock_entropy();
    int64_t keys = 0;

    for (int i = 0; i < batch->keyed_rows.n; i++) {
        struct keyed_row *row = &batch->keyed_rows.at[i];
        uint32_t hash = (uint32_t)hash_bytes(row->key.p, (size_t)row->key.len, seed);
        struct key_slot *slot = find_slot(batch, slots, slots_n - 1, row->key, hash);
        struct keyed_row *known = slot->row ? &batch->keyed_rows.at[slot->row - 1] : NULL;

        if (!known) {
            keys++;
        } else if (known->partition != row->partition && row->timestamp >= 0 &&
                   known->timestamp > row->timestamp) {
            row->is_replaced = true;
        } else {
            known->is_replaced = true;
        }
        if (!row->is_replaced) *slot = (struct key_slot){hash, i + 1};
    }

    free(slots);
    return keys;
}

/* The lines are those of the rows from `row` on. Returns the row after them. */
static const struct keyed_row *drop_replaced_lines(struct strbuf *lines, const struct keyed_row *row) {
    size_t from = 0, to = 0;
    for (; from < lines->len; from += row++->line_len) {
        if (row->is_replaced) continue;
        if (to < from) memmove(lines->s + to, lines->s + from, row->line_len);
        to += row->line_len;
    }

    ASSERT(from == lines->len);
    lines->len = to;
    return row;
}

/* Copies the saved lines that stay into a new file, a part at a time. Moves *row past the saved ones. */
static int drop_replaced_saved_lines(struct iceberg_batch *batch, const struct keyed_row **row,
                                     struct connect_error *error) {
    struct pending_file *file = batch->last_file, kept = {.lines.limit = OBJECT_SIZE_MAX};
    int err = 0;

    for (int64_t at = 0, len; !err && at < file->saved_bytes; at += len) {
        len = 0;
        for (const struct keyed_row *next = *row; len < SAVE_BYTES && at + len < file->saved_bytes; next++)
            len += next->line_len;

        err = iceberg_workspace_read(file->path, at, (size_t)len, &kept.lines, error);
        if (!err) *row = drop_replaced_lines(&kept.lines, *row);
        if (!err && kept.lines.len) err = save_lines(batch, &kept, error);
    }

    struct pending_file old = {.path = file->path, .lines = kept.lines};
    file->path = kept.path;
    file->saved_bytes = kept.saved_bytes;
    drop_lines(&old);
    return err;
}

static int keep_latest_rows(struct iceberg_batch *batch, struct iceberg_workspace *workspace,
                            struct iceberg_upserts *upserts, struct connect_error *error) {
    upserts->keys = mark_replaced_rows(batch);
    upserts->truncates = batch->truncates;
    upserts->has_schemas = batch->has_schemas;

    if (upserts->keys < batch->keyed_rows.n) {
        const struct keyed_row *row = batch->keyed_rows.at;
        int err = drop_replaced_saved_lines(batch, &row, error);
        if (err) return err;
        drop_replaced_lines(&batch->last_file->lines, row);
    }

    struct strbuf tombstones = {.limit = SIZE_MAX};
    vec_each (row, &batch->keyed_rows)
        if (!row->is_replaced && !row->line_len)
            iceberg_tombstone_write(row->key, row->partition, row->timestamp, &tombstones);

    vec_free(&batch->keyed_rows);
    arena_reset(&batch->keys);
    upserts->has_tombstones = tombstones.len > 0;
    return iceberg_workspace_save(workspace, &tombstones, &upserts->tombstones_path, error);
}

int iceberg_batch_write(struct iceberg_batch *batch, const struct iceberg_table *table,
                        struct iceberg_files *added, struct iceberg_upserts *upserts,
                        struct connect_error *error) {
    struct iceberg_workspace *workspace = batch->workspace;
    if (!batch->bytes) return 0;

    int err = iceberg_workspace_prepare(workspace, (int64_t)batch->bytes, error);
    if (!err && batch->upserts) err = keep_latest_rows(batch, workspace, upserts, error);

    hashmap_each (struct pending_file, file, &batch->files) {
        if (err || (!file->lines.len && !file->path)) continue;

        struct iceberg_data_file data = iceberg_begin_data_file(table, batch->schema);
        err = save_lines(batch, file, error);
        strbuf_free(&file->lines);
        if (!err)
            err = iceberg_data_file_write(workspace->process, &data, file->path, file->longest_line, error);
        if (!err) err = iceberg_upload_data_file(table, &data, file->partition, added, error);
        drop_lines(file);

        if (!err && batch->upserts) {
            ASSERT(added->n == 1);
            upserts->data_url = added->at[0].url;
            upserts->data_path = data.path;
        }
    }
    return err;
}
