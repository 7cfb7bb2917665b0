#include "services/connect/connectors/http/progress.h"

#include "base/io/clock.h"
#include "base/mem.h"

enum { COMMIT_EVERY_MS = 1000 };

static int compare_partitions(const void *left, const void *right) {
    const struct sink_position *a = left, *b = right;
    int order = strcmp(a->topic, b->topic);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

void http_progress_assign(struct http_progress *progress, const struct sink_position *positions, int n) {
    vec_each (position, &progress->committed) free((char *)position->topic);
    vec_free(&progress->committed);

    for (int i = 0; i < n; i++)
        vec_push(&progress->committed, (struct sink_position){xstrdup(positions[i].topic),
                                                              positions[i].partition, positions[i].offset});
    if (n > 0) qsort(progress->committed.at, (size_t)n, sizeof *positions, compare_partitions);
}

static int commit_offset(struct http_progress *progress, struct sink_position *partition, int64_t offset,
                         struct connect_error *error) {
    if (offset <= 0 || offset <= partition->offset) return 0;

    struct sink_position position = {partition->topic, partition->partition, offset, KSTR("")};
    int err = progress->task->commit(progress->task, &position, error);
    if (!err) partition->offset = offset;
    return err;
}

int http_progress_commit(struct http_progress *progress, struct connect_error *error) {
    struct sink_position pending = progress->pending;
    if (!pending.topic) return 0;
    progress->pending.topic = NULL;
    progress->commit_at_ms = clock_mono_ms() + COMMIT_EVERY_MS;

    struct sink_position *partition = bsearch(&pending, progress->committed.at, (size_t)progress->committed.n,
                                              sizeof pending, compare_partitions);
    ASSERT(partition);
    return commit_offset(progress, partition, pending.offset, error);
}

int http_progress_note(struct http_progress *progress, const struct connect_origin *origin,
                       struct connect_error *error) {
    struct sink_position next = {origin->topic, origin->partition, origin->offset + 1};
    if (progress->pending.topic && compare_partitions(&progress->pending, &next)) {
        int err = http_progress_commit(progress, error);
        if (err) return err;
    }

    progress->pending = next;
    return clock_mono_ms() >= progress->commit_at_ms ? http_progress_commit(progress, error) : 0;
}

int http_progress_pass_gaps(struct http_progress *progress, struct connect_error *error) {
    vec_each (partition, &progress->committed) {
        int64_t next = progress->task->next_offset(progress->task, partition->topic, partition->partition);
        int err = commit_offset(progress, partition, next, error);
        if (err) return err;
    }
    return 0;
}
