/* See host.h. The log is an array of records by offset − start; the disk is a copy of it, made at the last
 * flush. */
#include "host.h"

#include "base/arena.h"
#include "base/assert.h"
#include "base/err.h"
#include "base/mem.h"
#include "kafka/record/control.h"
#include "kafka/wire/writer.h"
#include "node/cluster/raft/state.h"
#include "records/control.h"

#include <stdlib.h>
#include <string.h>

enum { FETCH_RECORDS = 8, DECODE_MEMORY = 4096 };

/* ---- the log ---- */

const struct record *host_record(const struct host *h, int64_t offset) {
    ASSERT(offset >= h->start && offset < h->end);
    return &h->records[offset - h->start];
}

static void put(struct host *h, const struct record *rec) {
    h->records = xrealloc(h->records, (size_t)(h->end - h->start + 1) * sizeof *rec);
    h->records[h->end - h->start] = *rec;
    h->end++;
    if (h->hooks.written) h->hooks.written(h->hooks.ctx, h, h->end - 1);
}

static int64_t view_start(void *ctx) { return ((struct host *)ctx)->start; }
static int64_t view_end(void *ctx) { return ((struct host *)ctx)->end; }

static void encode_voters(struct image *im, const struct voters *voters) {
    struct writer w;
    writer_init(&w, sizeof im->voters);
    int err = voters_encode(voters, &w);
    ASSERT(!err);
    im->voters_len = (uint16_t)writer_len(&w);
    memcpy(im->voters, w.buf, im->voters_len);
    writer_free(&w);
}

static const struct image *newest(const struct host *h) {
    return h->images_n > 0 ? &h->images[h->images_n - 1] : NULL;
}

static int32_t view_last_epoch(void *ctx) {
    const struct host *h = ctx;
    if (h->end > h->start) return host_record(h, h->end - 1)->epoch;
    return h->images_n > 0 ? newest(h)->id.epoch : 0;
}

static struct raft_end view_epoch_end(void *ctx, int32_t epoch) {
    const struct host *h = ctx;
    struct raft_end end = {h->start, epoch};
    if (h->bug == BUG_NO_DIVERGENCE) return (struct raft_end){h->end, epoch};
    for (int64_t i = h->start; i < h->end && host_record(h, i)->epoch <= epoch; i++)
        end = (struct raft_end){i + 1, host_record(h, i)->epoch};
    return end;
}

static bool view_oldest(void *ctx, struct raft_end *id) {
    const struct host *h = ctx;
    if (h->images_n > 0) *id = h->images[0].id;
    return h->images_n > 0;
}

static bool view_newest(void *ctx, struct raft_end *id) {
    const struct host *h = ctx;
    if (h->images_n > 0) *id = newest(h)->id;
    return h->images_n > 0;
}

static int64_t view_size(void *ctx, struct raft_end id) {
    const struct host *h = ctx;
    for (int32_t i = 0; i < h->images_n; i++)
        if (raft_end_compare(h->images[i].id, id) == 0) return (int64_t)sizeof(struct image);
    return -1;
}

struct raft_log host_view(struct host *h) {
    return (struct raft_log){h,           view_start,  view_end, view_last_epoch, view_epoch_end,
                             view_oldest, view_newest, view_size};
}

uint8_t *host_read(const struct host *h, const struct raft_response *p, size_t *len) {
    *len = 0;
    if (p->read_offset < 0) return NULL;
    if (p->api == RAFT_FETCH_SNAPSHOT) {
        for (int32_t i = 0; i < h->images_n; i++) {
            if (raft_end_compare(h->images[i].id, p->snapshot) != 0) continue;
            size_t left = sizeof(struct image) - (size_t)p->read_offset;
            *len = left < SNAPSHOT_PIECE ? left : SNAPSHOT_PIECE;
            uint8_t *bytes = xmalloc(*len);
            memcpy(bytes, (const uint8_t *)&h->images[i] + p->read_offset, *len);
            return bytes;
        }
        return NULL;
    }
    int64_t from = p->read_offset, to = from;
    if (from < h->start) return NULL; /* deleted since then */
    while (to < h->end && (to - from < FETCH_RECORDS || !host_record(h, to)->first)) to++;
    *len = (size_t)(to - from) * sizeof(struct record);
    uint8_t *bytes = xmalloc(*len ? *len : 1);
    if (*len) memcpy(bytes, host_record(h, from), *len);
    return bytes;
}

/* ---- actions ---- */

/* Decodes how a control record changes voters or versions, if it does. free() the voters. */
static bool decode_change(const struct record *rec, int64_t offset, struct raft_change *c) {
    struct kraft_version_record version;
    uint8_t memory[DECODE_MEMORY];
    struct arena a;
    struct reader in = reader_of(rec->bytes, rec->len);
    *c = (struct raft_change){.offset = offset};
    if (rec->control == CONTROL_KRAFT_VOTERS) {
        struct voters *voters = xmalloc(sizeof *voters);
        int err = voters_decode(rec->bytes, rec->len, voters);
        ASSERT(!err);
        c->voters = voters;
        return true;
    }
    if (rec->control != CONTROL_KRAFT_VERSION) return false;
    arena_init_with(&a, memory, sizeof memory, sizeof memory);
    int err = kraft_version_record_decode(&version, &in, 0, &a);
    ASSERT(!err);
    c->version = version.kraft_version;
    arena_free(&a);
    return true;
}

static void free_changes(struct raft_change *c, int32_t n) {
    for (int32_t i = 0; i < n; i++) free((struct voters *)c[i].voters);
}

static int32_t image_changes(const struct image *im, struct raft_change c[2]) {
    struct record rec = {.control = CONTROL_KRAFT_VOTERS, .len = im->voters_len};
    int32_t n = 0;
    memcpy(rec.bytes, im->voters, sizeof rec.bytes);
    if (im->version > 0) c[n++] = (struct raft_change){.offset = im->id.offset - 1, .version = im->version};
    if (im->voters_len > 0) n += decode_change(&rec, im->id.offset - 1, &c[n]);
    return n;
}

static void write_control(struct host *h, const struct raft_action *a) {
    ASSERT(a->end == h->end);
    for (int32_t i = 0; i < a->controls_n; i++) {
        const struct raft_control *c = &a->controls[i];
        struct record rec = {.epoch = a->epoch, .control = c->type, .len = (uint16_t)c->len, .first = i == 0};
        ASSERT(c->len <= sizeof rec.bytes);
        memcpy(rec.bytes, c->value, c->len);
        put(h, &rec);
    }
}

/* Reports an append to the core. The recursion is at most one level deep, because the core then asks for no
 * other append. */
static void step(struct host *h, const struct raft_event *e);

static void append(struct host *h, const struct raft_action *a) {
    const struct record *rec = (const struct record *)(const void *)a->bytes;
    size_t n = a->len / sizeof *rec;
    struct raft_change *changes = xcalloc(n, sizeof *changes);
    int32_t changes_n = 0;
    ASSERT(a->end == h->end && a->len % sizeof *rec == 0);
    for (size_t i = 0; i < n; i++) {
        changes_n += decode_change(&rec[i], h->end, &changes[changes_n]);
        put(h, &rec[i]);
    }
    step(h, &(struct raft_event){
                .kind = RAFT_ON_APPENDED, .end = h->end, .changes = changes, .changes_n = changes_n});
    free_changes(changes, changes_n);
    free(changes);
}

static void truncate_log(struct host *h, int64_t to) {
    ASSERT(to >= h->start && to <= h->end);
    h->end = to;
    if (h->flushed > to) h->flushed = to;
    h->flush_wanted = -1; /* a flush that began earlier no longer counts */
}

static void sync_disk(struct host *h) {
    size_t bytes = (size_t)(h->end - h->start) * sizeof *h->disk;
    h->disk = xrealloc(h->disk, bytes ? bytes : 1);
    if (bytes) memcpy(h->disk, h->records, bytes);
    h->disk_start = h->start;
    h->disk_end = h->flushed = h->end;
    memcpy(h->disk_images, h->images, sizeof h->images);
    h->disk_images_n = h->images_n;
}

static void take_piece(struct host *h, const struct raft_action *a) {
    if (a->position == 0) h->piece_len = 0;
    ASSERT((size_t)a->position == h->piece_len);
    h->piece = xrealloc(h->piece, h->piece_len + a->len + 1);
    if (a->len) memcpy(h->piece + h->piece_len, a->bytes, a->len);
    h->piece_len += a->len;
}

static void install(struct host *h) {
    struct raft_change c[2];
    ASSERT(h->piece_len == sizeof(struct image));
    memcpy(&h->images[0], h->piece, sizeof(struct image));
    h->images_n = 1;
    h->start = h->end = h->images[0].id.offset;
    h->flush_wanted = -1;
    sync_disk(h);
    int32_t n = image_changes(&h->images[0], c);
    step(h, &(struct raft_event){
                .kind = RAFT_ON_INSTALLED, .id = h->images[0].id, .changes = c, .changes_n = n});
    free_changes(c, n);
}

static void persist(struct host *h, const struct raft_election *e) {
    h->saved = *e;
    h->config.doubt = *raft_doubt(h->raft);
    if (h->bug == BUG_FORGET_VOTE) h->saved.voted = RAFT_NO_NODE;
    if (h->hooks.persisted) h->hooks.persisted(h->hooks.ctx, h);
}

static void carry_out(struct host *h, const struct raft_action *a) {
    if (h->hooks.sees) h->hooks.sees(h->hooks.ctx, h, a);
    switch (a->kind) {
    case RAFT_DO_PERSIST: persist(h, &a->election); break;
    case RAFT_DO_WRITE_CONTROL: write_control(h, a); break;
    case RAFT_DO_APPEND: append(h, a); break;
    case RAFT_DO_TRUNCATE: truncate_log(h, a->end); break;
    case RAFT_DO_FLUSH: h->flush_wanted = a->end; break;
    case RAFT_DO_SEND:
        if (h->hooks.send) h->hooks.send(h->hooks.ctx, h, a);
        break;
    case RAFT_DO_ANSWER:
        if (h->hooks.answer) h->hooks.answer(h->hooks.ctx, h, a);
        break;
    case RAFT_DO_COMMITTED:
        h->high_watermark = a->end;
        if (h->hooks.committed) h->hooks.committed(h->hooks.ctx, h, a->end);
        break;
    case RAFT_DO_LEADER:
        if (h->hooks.leader) h->hooks.leader(h->hooks.ctx, h, a);
        break;
    case RAFT_DO_PIECE: take_piece(h, a); break;
    case RAFT_DO_INSTALL: install(h); break;
    }
}

static bool goes_out(const struct raft_action *a) {
    return a->kind == RAFT_DO_SEND || a->kind == RAFT_DO_ANSWER;
}

static void step(struct host *h, const struct raft_event *e) {
    struct raft_log view = host_view(h);
    const struct raft_actions *list = raft_step(h->raft, e, &view, h->now_ms);
    int32_t n = list->n;
    /* The list belongs to the core until its next step, which only the last action may cause. */
    for (int pass = h->bug == BUG_ANSWER_FIRST ? 0 : 1; pass < 2; pass++)
        for (int32_t i = 0; i < n && !h->died; i++) {
            const struct raft_action *a = &list->at[i];
            if (h->bug == BUG_ANSWER_FIRST && goes_out(a) != (pass == 0)) continue;
            if (h->hooks.dies && h->hooks.dies(h->hooks.ctx, h))
                h->died = true;
            else
                carry_out(h, a);
        }
}

void host_step(struct host *h, const struct raft_event *e, int64_t now_ms) {
    struct raft_request own;
    struct raft_event event = *e;
    ASSERT(h->raft && !h->died && now_ms >= h->now_ms);
    h->now_ms = now_ms;
    if (h->bug == BUG_NO_EPOCH_CHECK && e->kind == RAFT_ON_REQUEST && e->request->epoch >= 0) {
        own = *e->request;
        own.epoch = raft_election(h->raft)->epoch;
        event.request = &own;
    }
    step(h, &event);
    if (h->died) return;
    if (h->bug == BUG_ACK_BEFORE_FLUSH && h->flush_wanted >= 0) {
        int64_t end = h->flush_wanted;
        h->flush_wanted = -1;
        step(h, &(struct raft_event){.kind = RAFT_ON_FLUSHED, .end = end});
    }
    struct raft_log view = host_view(h);
    if (!h->died) raft_check(h->raft, &view);
}

/* Acts as if every other voter had fetched everything. */
static void count_absent(struct host *h) {
    const struct voters *v = voter_history_last(voter_history(h->raft));
    struct raft_log view = host_view(h);
    for (int32_t i = 0; i < v->n && !h->died && raft_can_append(h->raft); i++) {
        if (v->v[i].id == h->id) continue;
        struct raft_request q = {.api = RAFT_FETCH,
                                 .epoch = raft_election(h->raft)->epoch,
                                 .from = voter_key(&v->v[i]),
                                 .last = {h->end, view_last_epoch(view.ctx)}};
        step(h, &(struct raft_event){.kind = RAFT_ON_REQUEST, .request = &q});
        v = voter_history_last(voter_history(h->raft));
    }
}

void host_flush(struct host *h, int64_t now_ms) {
    if (h->flush_wanted < 0) return;
    h->flush_wanted = -1;
    sync_disk(h);
    host_step(h, &(struct raft_event){.kind = RAFT_ON_FLUSHED, .end = h->end}, now_ms);
    if (h->bug == BUG_COUNT_ABSENT && !h->died) count_absent(h);
}

bool host_append(struct host *h, uint64_t value, int32_t n, int64_t now_ms) {
    if (!raft_can_append(h->raft)) return false;
    for (int32_t i = 0; i < n; i++) {
        struct record rec = {.epoch = raft_election(h->raft)->epoch,
                             .control = -1,
                             .value = value + (uint64_t)i,
                             .first = i == 0};
        put(h, &rec);
    }
    host_step(h, &(struct raft_event){.kind = RAFT_ON_APPENDED, .end = h->end}, now_ms);
    return true;
}

/* ---- snapshots ---- */

static void drop_before(struct host *h, int64_t offset) {
    size_t n = (size_t)(offset - h->start);
    memmove(h->records, h->records + n, ((size_t)(h->end - h->start) - n) * sizeof *h->records);
    h->start = offset;
}

void host_snapshot(struct host *h, uint64_t (*digest)(void *ctx, int64_t end), void *ctx) {
    int64_t end = h->raft->committed;
    if (end <= h->start || (h->images_n > 0 && end <= newest(h)->id.offset)) return;
    const struct voter_history *history = voter_history(h->raft);
    const struct voters *voters = voter_history_at(history, end - 1);
    struct image im = {.id = {end, host_record(h, end - 1)->epoch},
                       .digest = digest(ctx, end),
                       .version = voter_history_version_at(history, end - 1)};
    if (voters) encode_voters(&im, voters);
    if (h->images_n == 2 || (h->images_n == 1 && h->images[0].id.offset == 0)) { /* */
        if (h->images_n == 2) {
            h->images[0] = h->images[1];
            drop_before(h, h->images[0].id.offset);
        }
        h->images_n = h->images[0].id.offset == 0 ? 0 : 1;
    }
    h->images[h->images_n++] = im;
    /* A snapshot is durable once it has its name, and so is the log before it. */
    h->flush_wanted = -1;
    sync_disk(h);
    host_step(h, &(struct raft_event){.kind = RAFT_ON_TRIMMED, .end = end}, h->now_ms);
    if (h->raft && !h->died)
        host_step(h, &(struct raft_event){.kind = RAFT_ON_FLUSHED, .end = h->end}, h->now_ms);
}

/* ---- life ---- */

void host_init(struct host *h, const struct raft_config *config, const struct host_hooks *hooks,
               const struct voters *voters) {
    *h = (struct host){.id = config->self.id, .config = *config, .hooks = *hooks, .flush_wanted = -1};
    h->saved = (struct raft_election){0, RAFT_NO_NODE, RAFT_NO_NODE, {{0}}};
    if (voters) {
        h->images[0].version = 1;
        h->images_n = 1;
        encode_voters(&h->images[0], voters);
    }
    sync_disk(h);
}

static void add_changes(struct voter_history *history, struct raft_change *c, int32_t n) {
    for (int32_t i = 0; i < n; i++) {
        if (c[i].voters)
            voter_history_add_voters(history, c[i].offset, c[i].voters);
        else
            voter_history_add_version(history, c[i].offset, c[i].version);
    }
    free_changes(c, n);
}

static void load_history(struct host *h, struct voter_history *history) {
    struct raft_change c[2];
    voter_history_init(history, h->config.voters);
    int64_t from = h->images_n > 0 ? newest(h)->id.offset : 0;
    if (h->images_n > 0) add_changes(history, c, image_changes(newest(h), c));
    for (int64_t i = from; i < h->end; i++) add_changes(history, c, decode_change(host_record(h, i), i, c));
}

void host_start(struct host *h, int64_t now_ms) {
    struct voter_history history;
    ASSERT(!h->raft);
    h->died = false;
    h->now_ms = now_ms;
    if (h->bug == BUG_TRUNCATE_BY_HW && h->end > h->high_watermark && h->high_watermark >= h->start) {
        truncate_log(h, h->high_watermark);
        sync_disk(h);
    }
    int64_t committed = !h->remembers ? -1 : h->high_watermark < h->end ? h->high_watermark : h->end;
    h->high_watermark = -1;
    load_history(h, &history);
    struct raft_log view = host_view(h);
    h->config.seed++;
    h->raft = raft_new(&h->config, &h->saved, &history, committed, &view, now_ms);
    host_step(h, &(struct raft_event){.kind = RAFT_ON_TICK}, now_ms);
}

void host_crash(struct host *h, int64_t keep, bool old) {
    raft_free(h->raft);
    h->raft = NULL;
    h->died = false;
    h->flush_wanted = -1;
    h->piece_len = 0;
    if (old) {
        size_t bytes = (size_t)(h->disk_end - h->disk_start) * sizeof *h->disk;
        h->records = xrealloc(h->records, bytes ? bytes : 1);
        if (bytes) memcpy(h->records, h->disk, bytes);
        h->start = h->disk_start;
        h->end = h->disk_end;
        memcpy(h->images, h->disk_images, sizeof h->images);
        h->images_n = h->disk_images_n;
    } else {
        ASSERT(keep >= h->flushed && keep <= h->end);
        while (keep < h->end && keep > h->flushed && !host_record(h, keep)->first) keep--;
        h->end = keep;
    }
    sync_disk(h);
}

void host_damage(struct host *h, int64_t keep, bool forgets) {
    struct voter_history history;
    struct raft_doubt *doubt = &h->config.doubt;
    struct raft_end end = {h->end, view_last_epoch(h)};
    ASSERT(!h->raft);
    load_history(h, &history);
    struct raft_voter_ids voters = raft_voter_ids_of(&history);
    if (voters.end >= doubt->voters.end) doubt->voters = voters;
    voter_history_free(&history);

    if (raft_end_compare(end, doubt->reached) > 0) doubt->reached = end;
    if (doubt->kind != RAFT_DOUBT_ALL) doubt->kind = forgets ? RAFT_DOUBT_ALL : RAFT_DOUBT_LOG;
    if (forgets) {
        doubt->reached = (struct raft_end){1, 0};
        h->saved = (struct raft_election){0, RAFT_NO_NODE, RAFT_NO_NODE, {{0}}};
    }
    if (h->bug == BUG_NO_DOUBT) *doubt = (struct raft_doubt){.kind = RAFT_DOUBT_NONE};

    if (keep < 0) h->start = keep = h->images_n = 0;
    if (h->images_n > 0 && keep < newest(h)->id.offset) keep = newest(h)->id.offset;
    while (keep < h->end && keep > h->start && !host_record(h, keep)->first) keep--;
    h->end = keep;
    sync_disk(h);
}

void host_free(struct host *h) {
    raft_free(h->raft);
    free(h->records);
    free(h->disk);
    free(h->piece);
    *h = (struct host){0};
}
