#include "services/collect/files/probe.h"

#include <errno.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"

enum probe_state { PROBE_WAITING, PROBE_RUNNING, PROBE_DONE };

struct probe {
    enum probe_state state;
    char *path;
    struct foreign_stat stat;
    enum name_compression format;
    int64_t target;           /* a position in the content */
    struct fingerprint print; /* once it is done: at the target, or at an earlier end */
    int reason;               /* an errno: it has failed */
    struct content content;   /* while it runs; owns its descriptor */
};

static void finish_probe(struct probe *probe) {
    if (probe->state == PROBE_RUNNING) {
        foreign_close(probe->content.fd);
        content_free(&probe->content);
    }
    probe->state = PROBE_DONE;
}

static void remove_probe(struct follower *f, int index) {
    struct probe *probe = f->probes.at[index];
    vec_remove(&f->probes, index);
    finish_probe(probe);
    free(probe->path);
    free(probe);
}

void probes_clear(struct follower *f) {
    while (f->probes.n > 0) remove_probe(f, f->probes.n - 1);
}

void probes_advance(struct follower *f) {
    int index = 0;
    while (index < f->probes.n && f->probes.at[index]->state == PROBE_DONE) index++;
    if (index == f->probes.n) return;

    struct probe *probe = f->probes.at[index];
    if (probe->state == PROBE_WAITING) {
        int fd = follower_open(f, probe->path, &probe->stat.identity);
        if (fd < 0) {
            remove_probe(f, index); /* the next plan finds out why */
            return;
        }
        content_init(&probe->content, fd, probe->format);
        probe->state = PROBE_RUNNING;
    }

    int64_t until_ms = clock_mono_ms() + STEP_MS;
    int result;
    while (!(result = content_approach(&probe->content, probe->target)))
        if (clock_mono_ms() >= until_ms) return;

    if (result < 0 || fingerprint_move(&probe->print, &probe->content, probe->target)) probe->reason = errno;
    finish_probe(probe);
}

/* NULL: there is none, or the file has changed since its result was asked for. */
static struct probe *find_probe(struct follower *f, const struct foreign_stat *stat, int64_t start,
                                int64_t target) {
    for (int i = 0; i < f->probes.n; i++) {
        struct probe *probe = f->probes.at[i];
        if (!file_identity_equal(&probe->stat.identity, &stat->identity)) continue;
        if (probe->print.start != start || probe->target != target) continue;

        bool has_changed = probe->stat.size != stat->size || probe->stat.mtime_ns != stat->mtime_ns;
        if (probe->state != PROBE_DONE || !has_changed) return probe;
        remove_probe(f, i);
        break;
    }
    return NULL;
}

int probe_fingerprint(struct plan *plan, const struct member *member, struct content *content,
                      int64_t position, struct fingerprint *print) {
    struct follower *f = plan->follower;

    /* A trial cannot wait: a pattern may match its guesses, which would pass for new logs meanwhile. */
    if (plan->is_trial || plan->is_applied) return fingerprint_move(print, content, position) ?: 1;

    struct probe *probe = find_probe(f, &member->stat, print->start, position);
    if (!probe) {
        int result = content_approach(content, position);
        if (result < 0) return result;
        if (result > 0) return fingerprint_move(print, content, position) ?: 1;

        probe = xmalloc(sizeof *probe);
        *probe = (struct probe){PROBE_WAITING, xstrdup(member->path), member->stat, content->format, position,
                                *print};
        vec_push(&f->probes, probe);
    }
    if (probe->state != PROBE_DONE) {
        plan->is_stale = true;
        return 0;
    }

    print->position = probe->print.position;
    print->tail = probe->print.tail;
    errno = probe->reason;
    return probe->reason ? OE_IO : 1;
}
