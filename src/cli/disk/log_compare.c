/* ottla log verify --against: are two replicas of a partition the same?
 *
 * A follower appends the leader's batches unchanged. So from the later of their starts to the earlier
 * of their ends, two replicas must have the same batches, byte for byte. They may begin at different offsets,
 * because each replica applies retention itself, and end at different offsets, because one was stopped first.
 *
 * Each replica compacts its log at its own times. A compacted batch keeps its first and last offset, or
 * disappears; a record that both replicas still have must be the same. cleaner-offset-checkpoint says which
 * logs were compacted. */
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/sort.h"
#include "base/vec.h"
#include "cli/disk/log.h"

/* Reads the batches of one replica, segment by segment. */
struct replica_side {
    VEC(char *) segments; /* paths, in order of offsets */
    int next;
    struct log_batches in;
    bool open;
    const char *path;     /* the current segment's file */
    const uint8_t *batch; /* the current batch; NULL: the end */
    size_t size;
};

struct compare {
    struct verify *v;
    struct codec *codec;
    struct log_compared *sum;
    struct replica_side a, b;
    const char *other; /* the directory of b */
    bool compacted;
};

/* ---- one side ---- */

struct segment_names {
    const char *dir;
    struct replica_side *side;
};

static void add_segment(void *to, const char *name, bool is_dir) {
    const struct segment_names *names = to;
    struct replica_side *s = names->side;
    size_t n = strlen(name);
    if (is_dir || n < 4 || strcmp(name + n - 4, ".log") != 0 || log_name_offset(name) < 0) return;
    vec_push(&s->segments, xasprintf("%s/%s", names->dir, name));
}

/* Moves to the next batch. An unreadable place counts as the end, because verifying that replica reports
 * it. */
static int step(struct replica_side *s) {
    for (;;) {
        if (s->open && log_batches_next(&s->in, &s->batch, &s->size) == 1) return 0;
        s->batch = NULL;
        if (s->open) log_batches_close(&s->in);
        s->open = false;
        if (s->next == s->segments.n) return 0;
        s->path = s->segments.at[s->next++];
        int status = log_batches_open(&s->in, s->path);
        if (status) return status;
        s->open = true;
    }
}

static int begin(struct replica_side *s, const char *dir) {
    struct segment_names names = {dir, s};
    if (fs_list(fs_real(), dir, add_segment, &names)) return cli_fail("%s cannot be read", dir);
    sort_values(s->segments.at, s->segments.n);
    return step(s);
}

static void end(struct replica_side *s) {
    if (s->open) log_batches_close(&s->in);
    for (int i = 0; i < s->segments.n; i++) free(s->segments.at[i]);
    vec_free(&s->segments);
}

/* ---- batches ---- */

static bool same_bytes(const uint8_t *a, int32_t n, const uint8_t *b, int32_t m) {
    return n == m && (n <= 0 || !memcmp(a, b, (size_t)n));
}

static bool same_record(const struct record *a, const struct record *b) {
    return a->timestamp == b->timestamp && same_bytes(a->key, a->key_len, b->key, b->key_len) &&
           same_bytes(a->value, a->value_len, b->value, b->value_len) && a->headers_len == b->headers_len &&
           (!a->headers_len || !memcmp(a->headers, b->headers, a->headers_len));
}

/* Compares what is left of the same batch in two compacted logs. */
static void compare_records(struct compare *c) {
    const struct replica_side *a = &c->a, *b = &c->b;
    struct record_iter i = {0}, k = {0};
    struct record r, s;
    bool readable = !batch_check(a->batch, a->size) && !batch_check(b->batch, b->size) &&
                    !record_iter_start(&i, c->codec, a->batch, a->size, LOG_PLAIN_MAX) &&
                    !record_iter_start(&k, c->codec, b->batch, b->size, LOG_PLAIN_MAX);
    int left = readable ? record_iter_next(&i, &r) : -1, right = readable ? record_iter_next(&k, &s) : -1;
    while (left == 1 && right == 1) {
        if (r.offset == s.offset && !same_record(&r, &s))
            log_problem(c->v, a->path, a->in.at, "the record at offset %lld differs from that in %s",
                        (long long)r.offset, c->other);
        bool first = r.offset <= s.offset, second = s.offset <= r.offset;
        if (first) left = record_iter_next(&i, &r);
        if (second) right = record_iter_next(&k, &s);
    }
    if (left < 0 || right < 0)
        log_problem(c->v, a->path, a->in.at, "this batch cannot be compared record by record with that of %s",
                    c->other);
    record_iter_end(&i);
    record_iter_end(&k);
}

/* Both batches begin at the same offset, but their bytes differ. */
static void compare_batch(struct compare *c) {
    const struct replica_side *a = &c->a, *b = &c->b;
    long long last = batch_last_offset(a->batch), other = batch_last_offset(b->batch);
    bool modern = batch_magic(a->batch) >= 2 && batch_magic(b->batch) >= 2;
    if (last != other)
        log_problem(c->v, a->path, a->in.at, "the batch at offset %lld ends at %lld here and at %lld in %s",
                    (long long)batch_base_offset(a->batch), last, other, c->other);
    else if (modern && batch_leader_epoch(a->batch) != batch_leader_epoch(b->batch))
        log_problem(c->v, a->path, a->in.at, "the batch at offset %lld has leader epoch %d here and %d in %s",
                    (long long)batch_base_offset(a->batch), batch_leader_epoch(a->batch),
                    batch_leader_epoch(b->batch), c->other);
    else if (c->compacted)
        compare_records(c);
    else
        log_problem(
            c->v, a->path, a->in.at, "the batch at offset %lld has different bytes in %s (%s byte %lld)",
            (long long)batch_base_offset(a->batch), c->other, log_base_name(b->path), (long long)b->in.at);
}

/* Only one replica has this batch, at a place where both have batches. */
static void only_one(struct compare *c, const struct replica_side *has, bool met) {
    bool here = has == &c->a;
    if (!met || c->compacted) return;
    log_problem(c->v, has->path, has->in.at, "the batch at offset %lld is missing in %s",
                (long long)batch_base_offset(has->batch), here ? c->other : "the first");
}

static int compare_logs(struct compare *c) {
    struct replica_side *a = &c->a, *b = &c->b;
    bool met = false; /* both have had a common batch */
    int status = 0;
    while (!status && a->batch && b->batch) {
        int64_t left = batch_base_offset(a->batch), right = batch_base_offset(b->batch);
        if (left == right) {
            met = true;
            c->sum->batches++;
            if (a->size != b->size || memcmp(a->batch, b->batch, a->size) != 0) compare_batch(c);
        } else
            only_one(c, left < right ? a : b, met);
        if (left <= right) status = step(a);
        if (!status && right <= left) status = step(b);
    }
    if (!status && (a->batch || b->batch)) c->sum->shorter++;
    return status;
}

/* ---- partitions ---- */

/* True if cleaner-offset-checkpoint has a line "topic partition offset" for this partition. */
static bool was_compacted(const char *dir) {
    const char *name = log_base_name(dir), *dash = strrchr(name, '-');
    uint8_t *text;
    size_t n;
    if (!dash) return false;
    char *path = xasprintf("%.*scleaner-offset-checkpoint", (int)(name - dir), dir);
    char *line = xasprintf("\n%.*s %s ", (int)(dash - name), name, dash + 1);
    bool found = false;
    if (!fs_read_all(fs_real(), path, LOG_SMALL_MAX, &text, &n)) {
        found = memmem(text, n, line, strlen(line)) != NULL;
        free(text);
    }
    free(line);
    free(path);
    return found;
}

/* False if the directories have the same name but belong to different topics, because the topic was deleted
 * and created again. */
static bool same_topic(const char *dir, const char *other) {
    uint8_t *text[2] = {0};
    size_t n[2] = {0};
    const char *dirs[2] = {dir, other};
    for (int i = 0; i < 2; i++) {
        char *path = xasprintf("%s/partition.metadata", dirs[i]);
        if (fs_read_all(fs_real(), path, LOG_SMALL_MAX, &text[i], &n[i])) text[i] = NULL;
        free(path);
    }
    bool same = !text[0] || !text[1] || (n[0] == n[1] && !memcmp(text[0], text[1], n[0]));
    free(text[0]);
    free(text[1]);
    return same;
}

static int compare_partition(struct verify *v, struct codec *codec, const char *dir, const char *other,
                             struct log_compared *sum) {
    struct compare c = {.v = v, .codec = codec, .sum = sum, .other = other};
    c.compacted = was_compacted(dir) || was_compacted(other);
    sum->partitions++;
    log_next_file(v);
    if (!same_topic(dir, other)) {
        log_problem(v, dir, 0, "this and %s belong to different topics of the same name", other);
        return 0;
    }
    int status = begin(&c.a, dir);
    if (!status) status = begin(&c.b, other);
    if (!status) status = compare_logs(&c);
    end(&c.a);
    end(&c.b);
    return status;
}

/* A name like "orders-0" is a partition, or a log directory that happens to have such a name, for example
 * /srv/disk-0. */
static bool is_log_directory(const char *path) {
    char *file = xasprintf("%s/meta.properties", path);
    struct fs_stat st;
    bool found = !fs_stat(fs_real(), file, &st);
    free(file);
    return found;
}

static bool is_partition(const char *name) {
    const char *dash = strrchr(name, '-');
    return dash && dash != name && dash[1] && !dash[1 + strspn(dash + 1, "0123456789")];
}

struct partition_names {
    VEC_OF(char *);
};

static void add_partition(void *to, const char *name, bool is_dir) {
    struct partition_names *names = to;
    if (!is_dir || !is_partition(name)) return;
    vec_push(names, xstrdup(name));
}

static bool is_dir(const char *path) {
    struct fs_stat st;
    return !fs_stat(fs_real(), path, &st) && st.is_dir;
}

int log_compare(struct verify *v, struct codec *codec, const char *path, const char *other,
                struct log_compared *sum) {
    struct partition_names names = {0};
    int status = 0;
    if (!is_dir(path)) return cli_fail("%s: --against compares directories", path);
    if (!is_dir(other)) return cli_fail("%s: there is no such directory", other);
    if (is_partition(log_base_name(path)) && !is_log_directory(path)) {
        char *inside = xasprintf("%s/%s", other, log_base_name(path));
        status = compare_partition(v, codec, path, is_dir(inside) ? inside : other, sum);
        free(inside);
        return status;
    }
    if (fs_list(fs_real(), path, add_partition, &names)) status = cli_fail("%s cannot be read", path);
    sort_values(names.at, names.n);
    for (int i = 0; i < names.n; i++) {
        char *one = xasprintf("%s/%s", path, names.at[i]), *two = xasprintf("%s/%s", other, names.at[i]);
        if (!status && is_dir(two)) status = compare_partition(v, codec, one, two, sum);
        free(one);
        free(two);
        free(names.at[i]);
    }
    vec_free(&names);
    return status;
}
