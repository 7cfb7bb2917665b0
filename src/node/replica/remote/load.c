/* The remote reader's requests to the store. They block, on the reader's threads, and change only the item
 * that is being loaded.
 *
 * A segment of one chunk costs two requests: the manifest, which says whether the objects are plain, and the
 * records. A larger one also needs its offset index, of which only the starts of the chunks are kept. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/fs/memory_file.h"
#include "base/io/objects/store.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "node/replica/remote/cache.h"

enum { INDEX_MAX = 256 << 20, OVERLAP_MAX = CHUNK_BYTES / 4 }; /* bytes */

static int refuse(struct strbuf *error, int err, const char *why) {
    strbuf_reset(error);
    strbuf_adds(error, why);
    return err;
}

/* *file has the bytes, and is the caller's even after an error. */
static int get_range(struct object_store *store, const char *key, enum remote_object object, int64_t position,
                     size_t len, struct file **file, struct strbuf *error) {
    char name[REMOTE_NAME_MAX];
    uint8_t *bytes;
    if (object == REMOTE_INDEXES && len > INDEX_MAX) return refuse(error, OE_LIMIT, "an index is too large");
    if (!(*file = memory_file_create(len, &bytes)))
        return refuse(error, OE_NOMEM, "there is no memory to read it");

    return len ? object_store_get(store, remote_name(key, object, name), position, bytes, len, error) : 0;
}

static int get_index(struct object_store *store, const char *key, struct remote_range range,
                     struct file **file, struct strbuf *error) {
    return get_range(store, key, REMOTE_INDEXES, range.position, (size_t)range.size, file, error);
}

static int64_t checksum_of(const struct remote_manifest *manifest, enum remote_index index) {
    return manifest->has_checksums ? (int64_t)manifest->checksums[index] : -1;
}

static bool has_checksum(struct file *file, int64_t checksum) {
    return checksum < 0 || crc32c(0, memory_file_bytes(file), (size_t)file_size(file)) == checksum;
}

static int get_manifest(struct object_store *store, const char *key, uint32_t log_size,
                        struct remote_manifest *manifest, struct strbuf *error) {
    char name[REMOTE_NAME_MAX];
    struct strbuf text;
    strbuf_init(&text, REMOTE_MANIFEST_MAX);

    int err = object_store_get_all(store, remote_name(key, REMOTE_MANIFEST, name), &text, error);
    if (!err) err = remote_manifest_parse(strbuf_str(&text), text.len, manifest, error);
    if (!err && (uint32_t)manifest->log_size != log_size)
        err = refuse(error, OE_CORRUPT, "its manifest and __remote_log_metadata disagree about its size");
    strbuf_free(&text);
    return err;
}

/* ---- the layout ---- */

/* Replaces the chunks that the index gave with those that the batches' headers give. If it meets damage, the
 * index's chunks after that place stay: they are the only way to the later records. */
static int scan_segment(struct object_store *store, struct item *item, struct strbuf *error) {
    const struct segment_bounds *segment = &item->segment;
    struct chunk_scan scan = {.next = segment->start};
    bool sound = true;
    int err = 0;

    while (!err && sound && scan.position < segment->size) {
        struct file *window = NULL;
        int64_t left = segment->size - scan.position;
        size_t len = left < CHUNK_BYTES ? (size_t)left : CHUNK_BYTES;
        err = get_range(store, item->name, REMOTE_LOG, scan.position, len, &window, error);
        if (!err) sound = chunk_scan_add(&scan, segment, memory_file_bytes(window), len);
        file_unref(window);
    }

    vec_each (start, &item->layout.chunks)
        if (start->position > scan.position && start->from >= scan.next) vec_push(&scan.starts, *start);
    vec_free(&item->layout.chunks);
    item->layout.chunks = scan.starts;
    return err;
}

static int load_layout(struct object_store *store, struct item *item, struct strbuf *error) {
    struct layout *layout = &item->layout;
    int err = get_manifest(store, item->name, item->segment.size, &layout->manifest, error);
    if (err) return err;

    struct file *index = NULL;
    struct remote_range range = layout->manifest.indexes[REMOTE_OFFSET_INDEX];
    if (item->segment.size <= CHUNK_BYTES) range.size = 0;
    err = get_index(store, item->name, range, &index, error);
    bool usable = !err && chunks_from_index(&item->segment, memory_file_bytes(index), (size_t)range.size,
                                            &layout->chunks);
    file_unref(index);
    if (err) return err;

    layout->index_is_suspect = !usable && !item->order.scanned;
    return item->order.scanned ? scan_segment(store, item, error) : 0;
}

/* ---- the rest ---- */

struct item_order order_of_chunk(const struct item *layout, int number) {
    const struct chunk_starts *chunks = &layout->layout.chunks;
    uint32_t end = number + 1 < chunks->n ? chunks->at[number + 1].position : layout->segment.size;
    struct item_order order = {.kind = ITEM_CHUNK,
                               .scanned = layout->order.scanned,
                               .start = chunks->at[number],
                               .len = end - chunks->at[number].position};

    if (order.start.damaged && order.len > CHUNK_BYTES) order.len = CHUNK_BYTES;

    /* The overlap has at least the base offset of the next batch, against which the last one is checked. */
    int64_t own_end = (int64_t)order.start.position + order.len, left = layout->segment.size - own_end;
    int64_t overlap = chunk_boundary_from(own_end) - own_end;
    if (overlap < (int64_t)sizeof(int64_t) || overlap > OVERLAP_MAX) overlap = sizeof(int64_t);
    order.overlap = (uint32_t)(overlap < left ? overlap : left);
    return order;
}

struct item_order order_of_index(const struct item *layout, enum item_kind kind) {
    const struct remote_manifest *manifest = &layout->layout.manifest;
    enum remote_index index = kind == ITEM_TIMES ? REMOTE_TIME_INDEX : REMOTE_TXN_INDEX;
    return (struct item_order){.kind = kind,
                               .start.position = (uint32_t)manifest->indexes[index].position,
                               .len = (uint32_t)manifest->indexes[index].size,
                               .checksum = checksum_of(manifest, index)};
}

static void verify_chunk(struct item *item) {
    vec_free(&item->chunk.marks);
    chunk_verify(&item->chunk, &item->segment, &item->order.start, memory_file_bytes(item->file),
                 item->order.len, item->order.overlap);
}

/* Takes the chunk's first bytes from the overlap of the one before. False: they are not there, or the chunk
 * is damaged with them; the object may have been repaired since they were read. */
static bool complete_from_previous(struct item *item, uint8_t *bytes, size_t head) {
    const struct item *previous = item->previous;
    if (!cache_await_previous(item)) return false;

    ASSERT(head <= previous->order.overlap);
    memcpy(bytes, memory_file_bytes(previous->file) + previous->order.len, head);
    verify_chunk(item);
    return item->chunk.whole;
}

static int load_chunk(struct object_store *store, struct item *item, struct strbuf *error) {
    char name[REMOTE_NAME_MAX];
    remote_name(item->name, REMOTE_LOG, name);
    int64_t position = item->order.start.position;
    size_t len = (size_t)item->order.len + item->order.overlap;
    uint8_t *bytes;
    if (!(item->file = memory_file_create(len, &bytes)))
        return refuse(error, OE_NOMEM, "there is no memory to read it");

    /* The head is what has to be requested unless the chunk before supplies it. */
    size_t head = len;
    if (item->previous && item->previous->order.overlap < len) {
        head = item->previous->order.overlap;
        int err = object_store_get(store, name, position + (int64_t)head, bytes + head, len - head, error);
        if (err || complete_from_previous(item, bytes, head)) return err;
    }

    int err = head ? object_store_get(store, name, position, bytes, head, error) : 0;
    if (!err) verify_chunk(item);
    return err;
}

static int load_index(struct object_store *store, struct item *item, struct strbuf *error) {
    size_t len = item->order.len;
    int err =
        get_range(store, item->name, REMOTE_INDEXES, item->order.start.position, len, &item->file, error);
    if (err) return err;

    const uint8_t *bytes = memory_file_bytes(item->file);
    bool intact = has_checksum(item->file, item->order.checksum);
    if (item->order.kind == ITEM_TIMES) {
        item->times_are_wrong = !intact || !time_index_is_sound(&item->segment, bytes, len);
        return 0;
    }

    if (!intact || !aborts_from_index(&item->segment, bytes, len, &item->aborts))
        return refuse(error, OE_CORRUPT,
                      "its transaction index is damaged, so read_committed cannot be served: restore its "
                      ".indexes and .rsm-manifest from a copy");
    file_unref(item->file);
    item->file = NULL;
    return 0;
}

int load_item(struct object_store *store, struct item *item, struct strbuf *error) {
    switch (item->order.kind) {
    case ITEM_LAYOUT: return load_layout(store, item, error);
    case ITEM_CHUNK: return load_chunk(store, item, error);
    case ITEM_TIMES:
    case ITEM_ABORTS: break;
    }
    return load_index(store, item, error);
}

void item_free_contents(struct item *item) {
    file_unref(item->file);
    vec_free(&item->layout.chunks);
    vec_free(&item->chunk.marks);
    vec_free(&item->aborts);
}

int load_follower_state(struct object_store *store, const struct remote_found *segment, struct file **epochs,
                        struct file **producers, struct strbuf *error) {
    struct remote_manifest manifest;
    *epochs = *producers = NULL;

    int err = get_manifest(store, segment->key, (uint32_t)segment->size, &manifest, error);
    if (!err) err = get_index(store, segment->key, manifest.indexes[REMOTE_LEADER_EPOCHS], epochs, error);
    if (!err)
        err = get_index(store, segment->key, manifest.indexes[REMOTE_PRODUCER_SNAPSHOT], producers, error);
    if (err) return err;

    if (!has_checksum(*epochs, checksum_of(&manifest, REMOTE_LEADER_EPOCHS)))
        return refuse(error, OE_CORRUPT, "its leader epochs are damaged");
    if (!has_checksum(*producers, checksum_of(&manifest, REMOTE_PRODUCER_SNAPSHOT)))
        return refuse(error, OE_CORRUPT, "its snapshot of the producers is damaged");
    return 0;
}

/* The text of a leader-epoch-checkpoint: "0", the number of entries, and for each its epoch and first offset.
 * Keeps the epochs from the lineage's start to its local start. False: it is damaged. */
static bool parse_epochs(const char *text, struct lineage *lineage) {
    char *at;
    if (strtoll(text, &at, 10) != 0 || at == text) return false;

    struct remote_epoch last = {.offset = -1, .epoch = -1};
    for (int64_t left = strtoll(at, &at, 10); left > 0; left--) {
        const char *line = at;
        int64_t epoch = strtoll(line, &at, 10);
        const char *second = at;
        int64_t offset = strtoll(second, &at, 10);
        if (second == line || at == second) return false;
        if (epoch <= last.epoch || epoch > INT32_MAX || offset < 0 || offset < last.offset) return false;
        last = (struct remote_epoch){offset, (int32_t)epoch};
        if (offset >= lineage->local_start) continue;

        /* An epoch without records from the start on gives way to the next. */
        if (offset < lineage->start) offset = lineage->start;
        if (lineage->n && lineage->at[lineage->n - 1].offset == offset) lineage->n--;
        vec_push(lineage, (struct remote_epoch){offset, (int32_t)epoch});
    }
    return !at[strspn(at, " \r\n")] && lineage->n > 0;
}

static int load_tags(struct object_store *store, const struct remote_found *found, struct lineage *lineage,
                     struct strbuf *error) {
    char name[REMOTE_NAME_MAX];
    struct remote_segment segment = {.start_offset = found->start_offset};
    struct log_history history;
    struct strbuf text;
    struct arena arena;
    strbuf_init(&text, REMOTE_MANIFEST_MAX);
    arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);

    int err = object_store_get_all(store, remote_name(found->key, REMOTE_MANIFEST, name), &text, error);
    if (!err) remote_manifest_read_segment(strbuf_str(&text), text.len, &arena, &segment);
    log_history_parse(&history, segment.history);
    lineage->first_tag = history.first_tag;
    vec_each (epoch, lineage) epoch->tag = log_history_tag_of(&history, epoch->epoch);

    arena_free(&arena);
    strbuf_free(&text);
    return err;
}

int load_beginning(struct object_store *store, const struct remote_found *segment, int32_t leader_epoch,
                   struct lineage *lineage, struct file **producers, struct strbuf *error) {
    struct file *epochs;
    ASSERT(!lineage->n);
    lineage->local_start = lineage->end = segment->end_offset + 1;

    int err = load_follower_state(store, segment, &epochs, producers, error);
    if (!err) {
        char *text = xstrndup((const char *)memory_file_bytes(epochs), (size_t)file_size(epochs));
        if (!parse_epochs(text, lineage) || lineage->at[lineage->n - 1].epoch > leader_epoch)
            err = refuse(error, OE_CORRUPT, "its leader epochs are damaged");
        free(text);
    }
    file_unref(epochs);
    return err ? err : load_tags(store, segment, lineage, error);
}
