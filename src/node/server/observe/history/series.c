/* A query reads the coarsest ring that reaches back far enough and is fine enough for the points. If its
 * rows had no room for the topic or group, a coarser ring with larger rows is read instead, as long as that
 * leaves enough points for a line. Points begin at multiples of their distance, so that a chart that is drawn
 * again only moves, and the points of all nodes line up. */
#include "node/server/observe/history/series.h"

#include <math.h>
#include <stdlib.h>

#include "base/mem.h"

enum { FEWEST_POINTS = 24 };

struct reading {
    const struct series_query *q;
    struct series *s;
    int64_t rows_a_point, first_point;
    int64_t point; /* that `sum` is for */
    struct row sum;
    struct row current; /* a copy of the query's, because see_row changes its row */
    bool left_out;
};

static int64_t ms_of(const struct series_query *q, int ring) { return q->step_ms * ring_table[ring].steps; }

static bool reaches(const struct series_query *q, int ring) {
    return q->now_ms - (q->end_ms - q->span_ms) <= ms_of(q, ring) * ring_table[ring].rows;
}

static int choose(const struct series_query *q) {
    int best = -1;
    for (int i = 0; i < RINGS; i++) {
        if (!reaches(q, i)) continue;
        bool fine_enough = ms_of(q, i) * q->points <= q->span_ms;
        if (best < 0 || (fine_enough && ring_table[i].steps > ring_table[best].steps)) best = i;
    }
    return best < 0 ? RINGS - 1 : best;
}

static double value(float v) { return isnan(v) ? SERIES_NONE : (double)v; }

static void end_point(struct reading *g) {
    const struct series_query *q = g->q;
    double *to = g->s->values + (g->point - g->first_point);
    if (!g->sum.samples) return;
    for (int i = 0; q->kind == ROW_KINDS && i < FIGURES; i++, to += q->points) *to = value(g->sum.figures[i]);
    for (int i = 0; q->kind != ROW_KINDS && i < ROW_VALUES; i++, to += q->points) {
        const struct row_list *l = &g->sum.lists[q->kind];
        if (l->n)
            *to = value(l->v[0].values[i]);
        else
            *to = l->cut ? SERIES_LEFT_OUT : q->kind == ROW_TOPICS ? 0 : SERIES_NONE;
    }
    row_clear(&g->sum);
}

static void see_row(void *to, int64_t index, struct row *row) {
    struct reading *g = to;
    if (index / g->rows_a_point != g->point) end_point(g);
    g->point = index / g->rows_a_point;
    if (g->q->total) row_merge(g->q->total, row);
    for (int k = 0; k < ROW_KINDS; k++) { /* only the entry that is asked for stays */
        struct row_list *l = &row->lists[k];
        const struct row_entry *e = k == (int)g->q->kind ? row_find(row, g->q->kind, g->q->key) : NULL;
        if (e) l->v[0] = *e;
        l->n = e ? 1 : 0;
        l->cut = l->cut && !e && k == (int)g->q->kind;
        g->left_out |= l->cut;
    }
    row_merge(&g->sum, row);
}

static void read_ring(struct rings *r, int ring, struct reading *g) {
    const struct series_query *q = g->q;
    struct series *s = g->s;
    int64_t row_ms = ms_of(q, ring), finest = row_ms * q->points;
    g->rows_a_point = (q->span_ms + finest - 1) / finest;
    s->step_ms = g->rows_a_point * row_ms;
    s->points = (int32_t)((q->span_ms + s->step_ms - 1) / s->step_ms);
    g->point = g->first_point = (q->end_ms - 1) / s->step_ms - s->points + 1;
    s->start_ms = g->first_point * s->step_ms;
    int64_t n = (int64_t)q->points * (q->kind == ROW_KINDS ? FIGURES : ROW_VALUES);
    for (int64_t i = 0; i < n; i++) s->values[i] = SERIES_NONE;
    if (q->total) row_clear(q->total);
    row_clear(&g->sum);
    g->left_out = false;

    int64_t newest = q->now_ms / row_ms, oldest = newest - ring_table[ring].rows + 1;
    int64_t first = g->first_point * g->rows_a_point, last = first + s->points * g->rows_a_point - 1;
    if (first < oldest) first = oldest;
    rings_read(r, ring, first < 0 ? 0 : first, last < newest ? last : newest, see_row, g);
    if (q->current && first <= newest && newest <= last) {
        g->current = *q->current;
        see_row(g, newest, &g->current);
    }
    if (g->sum.samples) end_point(g);
}

void series_read(struct rings *r, const struct series_query *q, struct series *s) {
    struct reading *g = xmalloc(sizeof *g);
    g->q = q;
    g->s = s;
    int ring = choose(q);
    read_ring(r, ring, g);
    for (int i = ring + 1; i < RINGS && g->left_out; i++)
        if (ring_table[i].row_bytes > ring_table[ring].row_bytes && reaches(q, i) &&
            ms_of(q, i) * FEWEST_POINTS <= q->span_ms) {
            ring = i;
            read_ring(r, ring, g);
        }
    free(g);
}
