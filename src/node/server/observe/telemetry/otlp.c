/* See otlp.h. Field numbers are those of the .proto files:
 *
 *     MetricsData      1 ResourceMetrics*
 *     ResourceMetrics  1 Resource, 2 ScopeMetrics*        Resource      1 KeyValue*
 *     ScopeMetrics     2 Metric*
 *     Metric           1 name, 5 Gauge, 7 Sum, 9 Histogram, 10 ExponentialHistogram, 11 Summary
 *     each of these    1 data points*, 2 aggregation temporality (1 delta, 2 cumulative)
 *     NumberDataPoint  7 KeyValue*, 4 double, 6 sfixed64
 *     Histogram- and SummaryDataPoint   9, 7 KeyValue*, 4 count fixed64, 5 sum double
 *     ExponentialHistogramDataPoint     1 KeyValue*, 4 count fixed64, 5 sum double
 *     KeyValue         1 key, 2 AnyValue                  AnyValue      1 string, 2 bool, 3 int, 4 double
 */
#include "node/server/observe/telemetry/otlp.h"

#include <stdbool.h>
#include <string.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "data/formats/protobuf/wire.h"

enum { GAUGE = 5, SUM = 7, HISTOGRAM = 9, EXPONENTIAL = 10, SUMMARY = 11 };
enum { DELTA = 1, LABELS_MAX = 4096, POINT_ATTRIBUTES = 7, FIRST_ROOM = 64 };

struct work {
    struct arena *arena;
    struct otlp_points *to;
    struct strbuf resource; /* labels of the resource */
    int32_t room;
    bool full; /* nothing more is kept */
    bool bad;
};

/* false at the end of the message, and once anything was malformed. OTLP has no groups. */
static bool next_field(struct work *w, struct pb_cursor *c) {
    bool found = !w->bad && pb_next(c);
    if (c->broken || (found && (c->tag & 7) == PB_START_GROUP)) w->bad = true;
    return found && !w->bad;
}

static double double_of(struct pb_datum value) {
    double d;
    memcpy(&d, &value.n, sizeof d);
    return d;
}

/* ---- labels ---- */

/* Letters, digits and '_': what Prometheus takes; the rest becomes '_'. */
static void add_key(struct strbuf *b, struct pb_datum key) {
    for (size_t i = 0; i < key.n; i++) {
        uint8_t c = key.bytes[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
        bool digit = c >= '0' && c <= '9' && i > 0;
        strbuf_add(b, letter || digit ? (const char *)&c : "_", 1);
    }
}

static void add_text(struct strbuf *b, const uint8_t *s, size_t n) {
    for (size_t i = 0; i < n; i++) {
        if (s[i] == '"' || s[i] == '\\')
            strbuf_addf(b, "\\%c", s[i]);
        else if (s[i] == '\n')
            strbuf_addf(b, "\\n");
        else if (s[i] != 0)
            strbuf_add(b, &s[i], 1);
    }
}

static void add_value(struct work *w, struct strbuf *b, struct pb_datum value) {
    for (struct pb_cursor c = pb_fields_of(value); next_field(w, &c);) {
        if (c.tag == PB_TAG(1, PB_LEN)) add_text(b, c.value.bytes, c.value.n);
        if (c.tag == PB_TAG(2, PB_VARINT)) strbuf_adds(b, c.value.n ? "true" : "false");
        if (c.tag == PB_TAG(3, PB_VARINT)) strbuf_add_int(b, (int64_t)c.value.n);
        if (c.tag == PB_TAG(4, PB_I64)) strbuf_addf(b, "%.17g", double_of(c.value));
    }
}

static void add_label(struct work *w, struct strbuf *b, struct pb_datum pair) {
    struct pb_datum key = {0}, value = {0};
    for (struct pb_cursor c = pb_fields_of(pair); next_field(w, &c);) {
        if (c.tag == PB_TAG(1, PB_LEN)) key = c.value;
        if (c.tag == PB_TAG(2, PB_LEN)) value = c.value;
    }
    if (w->bad || !key.n) return;

    if (b->len) strbuf_adds(b, ",");
    add_key(b, key);
    strbuf_adds(b, "=\"");
    add_value(w, b, value);
    strbuf_adds(b, "\"");
}

/* ---- points ---- */

static void add_point(struct work *w, const char *name, const char *suffix, const struct strbuf *labels,
                      double value, enum otlp_kind kind) {
    struct otlp_points *to = w->to;
    if (w->bad || w->full || !strbuf_ok(labels)) return;
    if (to->n == w->room) {
        int32_t room = w->room ? w->room * 2 : FIRST_ROOM;
        struct otlp_point *v = arena_alloc(w->arena, (size_t)room * sizeof *v);
        if (!v || to->n >= OTLP_POINTS_MAX) {
            w->full = true;
            return;
        }
        if (to->n) memcpy(v, to->v, (size_t)to->n * sizeof *v);
        to->v = v;
        w->room = room;
    }
    struct otlp_point p = {.value = value, .kind = kind};
    p.name = *suffix ? arena_printf(w->arena, "%s%s", name, suffix) : name;
    p.labels = arena_strndup(w->arena, labels->len ? labels->s : "", labels->len);
    w->full = !p.name || !p.labels;
    if (!w->full) to->v[to->n++] = p;
}

struct data {
    const char *name;
    uint32_t what; /* GAUGE … */
    enum otlp_kind kind;
};

static uint32_t attributes_of(uint32_t what) {
    return what == HISTOGRAM ? 9 : what == EXPONENTIAL ? 1 : POINT_ATTRIBUTES;
}

static void read_point(struct work *w, const struct data *d, struct pb_datum point) {
    struct strbuf labels;
    strbuf_init(&labels, LABELS_MAX);
    if (w->resource.len) strbuf_add(&labels, w->resource.s, w->resource.len);
    labels.failed |= w->resource.failed;

    double value = 0, count = 0;
    bool number = d->what == GAUGE || d->what == SUM, has_value = false, has_count = false;
    for (struct pb_cursor c = pb_fields_of(point); next_field(w, &c);) {
        if (c.tag == PB_TAG(attributes_of(d->what), PB_LEN))
            add_label(w, &labels, c.value);
        else if (c.tag == PB_TAG(4, PB_I64) && !number)
            count = (double)c.value.n, has_count = true;
        else if (c.tag == PB_TAG(number ? 4 : 5, PB_I64))
            value = double_of(c.value), has_value = true;
        else if (c.tag == PB_TAG(6, PB_I64) && number)
            value = (double)(int64_t)c.value.n, has_value = true;
    }

    if (has_count) add_point(w, d->name, ".count", &labels, count, d->kind);
    if (has_value) add_point(w, d->name, number ? "" : ".sum", &labels, value, d->kind);
    strbuf_free(&labels);
}

static void read_data(struct work *w, const char *name, uint32_t what, struct pb_datum data) {
    struct data d = {name, what, what == GAUGE ? OTLP_GAUGE : OTLP_TOTAL};
    for (struct pb_cursor c = pb_fields_of(data); next_field(w, &c);) /* it may come after the points */
        if (c.tag == PB_TAG(2, PB_VARINT) && c.value.n == DELTA) d.kind = OTLP_DELTA;

    for (struct pb_cursor c = pb_fields_of(data); next_field(w, &c);)
        if (c.tag == PB_TAG(1, PB_LEN)) read_point(w, &d, c.value);
}

static void read_metric(struct work *w, struct pb_datum metric) {
    struct pb_datum name = {0}, data = {0};
    uint32_t what = 0;
    for (struct pb_cursor c = pb_fields_of(metric); next_field(w, &c);) {
        uint32_t number = c.tag >> 3;
        if ((c.tag & 7) != PB_LEN) continue;
        if (number == 1) name = c.value;
        if (number == GAUGE || number == SUM || (number >= HISTOGRAM && number <= SUMMARY)) {
            what = number;
            data = c.value;
        }
    }
    if (w->bad || !what || !name.n || memchr(name.bytes, 0, name.n)) return;

    const char *text = arena_strndup(w->arena, (const char *)name.bytes, name.n);
    if (!text) w->full = true;
    read_data(w, text ? text : "", what, data);
}

static void read_scope(struct work *w, struct pb_datum scope) {
    for (struct pb_cursor c = pb_fields_of(scope); next_field(w, &c);)
        if (c.tag == PB_TAG(2, PB_LEN)) read_metric(w, c.value);
}

static void read_resource(struct work *w, struct pb_datum resource) {
    for (struct pb_cursor c = pb_fields_of(resource); next_field(w, &c);)
        if (c.tag == PB_TAG(1, PB_LEN)) add_label(w, &w->resource, c.value);
}

static void read_resource_metrics(struct work *w, struct pb_datum all) {
    strbuf_init(&w->resource, LABELS_MAX);
    for (struct pb_cursor c = pb_fields_of(all); next_field(w, &c);)
        if (c.tag == PB_TAG(1, PB_LEN)) read_resource(w, c.value);

    for (struct pb_cursor c = pb_fields_of(all); next_field(w, &c);)
        if (c.tag == PB_TAG(2, PB_LEN)) read_scope(w, c.value);
    strbuf_free(&w->resource);
}

int otlp_read(const void *bytes, size_t n, struct arena *a, struct otlp_points *to) {
    struct work w = {.arena = a, .to = to};
    *to = (struct otlp_points){0};
    for (struct pb_cursor c = pb_fields_of((struct pb_datum){bytes, n}); next_field(&w, &c);)
        if (c.tag == PB_TAG(1, PB_LEN)) read_resource_metrics(&w, c.value);
    return w.bad ? OE_MALFORMED : 0;
}
