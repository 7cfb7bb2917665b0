/* ottla cluster leaders|elect: how many partitions each broker leads, and leader elections (KIP-460). */

#include "base/sort.h"
#include "cli/manage/cluster.h"
#include "cli/manage/moves.h"
#include "cli/output.h"
#include "client/admin/brokers.h"
#include "client/admin/leadership.h"

enum { NOBODY = -1 };

/* ---- leaders ---- */

struct share {
    int32_t id; /* NOBODY: for partitions without a leader */
    int32_t leads, preferred, replicas;
};

struct shares {
    struct share *v;
    int32_t n;
};

static struct share *share_of(struct shares *s, int32_t id) {
    for (int32_t i = 0; i < s->n; i++)
        if (s->v[i].id == id) return &s->v[i];
    s->v[s->n] = (struct share){.id = id};
    return &s->v[s->n++];
}

static void show_shares(const struct cli *c, const struct shares *s) {
    static const char *const headings[] = {"-broker", "-leads", "-preferred", "-replicas"};

    struct listing l;
    listing_init(&l, headings, 4);
    for (int32_t i = 0; i < s->n; i++) {
        const struct share *one = &s->v[i];
        listing_begin_row(&l);
        json_int(&l.json, "broker", one->id);
        if (one->id == NOBODY)
            table_add(&l.table, "none");
        else
            table_add(&l.table, "%d", one->id);
        listing_int(&l, "leads", one->leads);
        listing_int(&l, "preferred", one->preferred);
        listing_int(&l, "replicas", one->replicas);
    }
    listing_print(&l, c->json);
}

int cluster_leaders(struct cli *c, struct admin *a) {
    struct metadata_response r;
    struct shares s = {0};
    int status = admin_metadata(a, NULL, 0, &r);
    size_t most = status ? 0 : (size_t)r.brokers_n + 1;
    for (int32_t t = 0; !status && t < r.topics_n; t++)
        for (int32_t p = 0; p < r.topics[t].partitions_n; p++)
            most +=
                (size_t)r.topics[t].partitions[p].replica_nodes_n; /* r.brokers lacks brokers that are down */
    if (!status) s.v = arena_calloc(&a->arena, most + 1, sizeof *s.v);
    if (!status && !s.v) status = cli_fail("too many partitions");

    struct leadership_answer answer = {0};
    if (!status) leadership_try(a, -1, &answer);

    for (int32_t i = 0; !status && i < r.brokers_n; i++) share_of(&s, r.brokers[i].node_id);
    for (int32_t t = 0; !status && t < r.topics_n; t++) {
        struct kstr racks = leadership_racks(&answer.told, r.topics[t].name);
        for (int32_t k = 0; k < r.topics[t].partitions_n; k++) {
            const struct metadata_response_metadata_response_partition *p = &r.topics[t].partitions[k];
            share_of(&s, p->leader_id < 0 ? NOBODY : p->leader_id)->leads++;
            for (int32_t i = 0; i < p->replica_nodes_n; i++) share_of(&s, p->replica_nodes[i])->replicas++;

            int32_t preferred =
                leadership_preferred(&answer.told, racks, p->replica_nodes, p->replica_nodes_n);
            if (preferred >= 0) share_of(&s, preferred)->preferred++;
        }
    }
    if (!status) {
        sort_by(s.v, s.n, id);
        show_shares(c, &s);
    }
    return status;
}

/* ---- elect ---- */

int cluster_elect(struct cli *c) {
    struct admin a;
    int64_t elected = -1;
    bool unclean = cli_has(c, "unclean");
    if (unclean && c->args_n == 0)
        return cli_wrong_usage(
            "--unclean may lose records, so the partitions must be listed as TOPIC:PARTITION");
    if (!unclean && cli_has(c, "dry-run")) return cli_wrong_usage("--dry-run needs --unclean");

    int status = admin_begin(c, &a);
    struct move_to *v = arena_calloc(&a.arena, (size_t)c->args_n + 1, sizeof *v);
    if (!status && !v) status = cli_fail("too many partitions");
    for (int i = 0; i < c->args_n && !status; i++) status = move_parse(&a, c->args[i], false, &v[i]);

    if (!status && unclean) status = cluster_elect_unclean(c, &a, v, c->args_n);
    if (!status && !unclean) status = brokers_elect(&a, v, c->args_n, &elected);
    if (elected >= 0) output_count(c->json, "elected", "%lld leader%s elected\n", elected);
    admin_end(&a);
    return status;
}
