/* The only committer of a group without members. Each offset that it commits is larger than the one
 * before. */
#include "base/io/clock.h"
#include "sim/client.h"

enum { ANSWER_MS = 6000, PAUSE_MS = 300, CHECK_MS = 120000 };

struct committer {
    struct sim_client *c;
    const char *group;
    int coordinator; /* index of the member; -1: unknown */
    int64_t until;   /* by then the last check must have succeeded */
};

static struct client_history_group *state(struct committer *m, int32_t partition) {
    return &m->c->cluster->history.groups[m->c->number][partition];
}

static struct client_connection *connect_to_coordinator(struct committer *m) {
    if (m->coordinator < 0) m->coordinator = sim_client_coordinator(m->c, m->group, false);
    return m->coordinator < 0 ? NULL : sim_client_connect(m->c, m->coordinator);
}

static bool try_commit(struct committer *m, struct client_connection *k, int32_t partition) {
    const struct sim_member nobody = {.group = m->group, .id = "", .epoch = -1};
    struct client_history_group *s = state(m, partition);
    int64_t offset = s->tried += 1 + (int64_t)sim_client_below(m->c, 100);

    /* A link copies no commit beyond the end of the log. One at that end is the hardest. */
    int64_t end = m->c->cluster->history.partitions[partition].end;
    if (m->c->roams && (offset > end || sim_client_below(m->c, 2)))
        offset = s->tried = end > s->acknowledged ? end : s->acknowledged;
    int16_t code = sim_client_commit(m->c, k, &nobody, partition, offset, ANSWER_MS);
    if (sim_client_code(m->c, API_OFFSET_COMMIT, code)) {
        s->unknown[s->unknown_n++ % HISTORY_UNKNOWN] = offset;
        return false;
    }
    s->acknowledged = offset;
    m->c->cluster->history.commits++;
    return true;
}

/* H7. A coordinator that is cut off does not know what was committed at its successor. */
static bool check(struct committer *m, struct client_connection *k, int32_t partition) {
    const struct client_history_group *s = state(m, partition);
    int64_t offset;
    int16_t code = sim_client_committed(m->c, k, m->group, partition, &offset, ANSWER_MS);
    if (sim_client_code(m->c, API_OFFSET_FETCH, code)) return false;
    if (offset == s->acknowledged || client_history_is_in_doubt(s, offset)) return true;
    if (m->c->cluster->history.replicated && offset < s->acknowledged && clock_mono_ms() < m->until)
        return !m->c->cluster->finishing; /* when finishing, ask again */
    client_history_broken(&m->c->cluster->history,
                          "H7: group %s has committed %lld in partition %d; acknowledged was %lld", m->group,
                          (long long)offset, partition, (long long)s->acknowledged);
    return true;
}

static bool turn(struct committer *m, int32_t partition, bool reads) {
    struct client_connection *k = connect_to_coordinator(m);
    bool ok = k && (reads ? check(m, k, partition) : try_commit(m, k, partition));
    if (k && !ok) {
        client_connection_close(k); /* so that no earlier request can arrive after the next one */
        m->coordinator = -1;
        sim_client_pause(m->c, PAUSE_MS);
    }
    return ok;
}

void sim_committer(struct sim_client *c) {
    struct committer m = {.c = c, .group = COMMITTERS_GROUP, .coordinator = -1, .until = INT64_MAX};
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);
    while (!c->cluster->finishing) {
        turn(&m, (int32_t)sim_client_below(c, (uint64_t)c->cluster->partitions), !sim_client_below(c, 3));
        if (sim_client_rest(c, PAUSE_MS)) m.coordinator = -1;
    }
    m.until = clock_mono_ms() + CHECK_MS;
    for (int32_t p = 0; p < c->cluster->partitions; p++)
        while (!turn(&m, p, true))
            if (clock_mono_ms() > m.until + CHECK_MS)
                client_history_broken(&c->cluster->history, "the offsets of %s cannot be read", m.group);
}
