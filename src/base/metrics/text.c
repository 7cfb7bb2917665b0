#include "base/metrics/text.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"

static const struct {
    const char *id, *type, *help, *names[1 + METRIC_ALIASES];
} families[METRICS] = {
#define METRIC(id, type, help, ...) [METRIC_##id] = {#id, type, help, {__VA_ARGS__}},
#include "metric_list.h"
#undef METRIC
};

const char *metric_name(enum metric_id id) { return families[id].names[0]; }

/* NULL: the family is not written. */
static const char *name_in(const struct metric_text *to, enum metric_id id) {
    if (to->omits_exporters && strstr(families[id].id, "EXPORTER_")) return NULL;
    return families[id].names[to->alias];
}

/* In help: backslash and end of line; in values the quote, too. Prometheus refuses a whole scrape with a byte
 * that is not UTF-8, and clients choose their own names: such a byte is taken as Latin-1. */
static void add_escaped(struct strbuf *to, const char *s, size_t n, bool value) {
    char piece[256];
    for (const char *end = s + n; s < end;) {
        size_t used = 0;
        while (s < end && used + 4 <= sizeof piece) {
            unsigned char c = (unsigned char)*s;
            size_t valid = c < 0x80 ? 1 : utf8_sequence((const unsigned char *)s, (size_t)(end - s));
            if (c == '\\' || c == '\n' || (c == '"' && value)) piece[used++] = '\\';
            if (!valid) piece[used++] = (char)(0xc0 | c >> 6);
            piece[used++] = (char)(!valid ? c & 0xbf : c == '\n' ? 'n' : c);
            for (s++; valid > 1; valid--) piece[used++] = *s++;
        }
        strbuf_add(to, piece, used);
    }
}

/* The name of a counter ends with _total, so an alias that does not is untyped, as the JMX exporter has
 * it. */
static void add_head(struct metric_text *to, enum metric_id id, const char *type) {
    const char *name = name_in(to, id);
    if (!name) return;
    strbuf_addf(&to->text, "# HELP %s ", name);
    if (to->alias)
        strbuf_addf(&to->text, "Another name of %s.", metric_name(id));
    else
        add_escaped(&to->text, families[id].help, strlen(families[id].help), false);
    if (to->alias && !strcmp(families[id].type, "histogram")) type = "counter";
    if (!strcmp(type, "counter") && strcmp(strrchr(name, '_'), "_total") != 0) type = "untyped";
    strbuf_addf(&to->text, "\n# TYPE %s %s\n", name, type);
}

void metric_head(struct metric_text *to, enum metric_id id) { add_head(to, id, families[id].type); }
void metric_summary_head(struct metric_text *to, enum metric_id id) { add_head(to, id, "summary"); }

/* Name and labels; `more` are more labels; `le` is one more, of a histogram's bucket. */
static void add_name(struct strbuf *to, const char *name, const char *suffix,
                     const struct metric_label *labels, const char *more, const char *le) {
    char between = '{';
    strbuf_adds(to, name);
    strbuf_adds(to, suffix);
    for (; labels && labels->name; labels++) {
        strbuf_add(to, &between, 1); /* without printf, because a node may have a million samples */
        strbuf_adds(to, labels->name);
        strbuf_add(to, "=\"", 2);
        if (labels->value.len > 0) add_escaped(to, labels->value.s, (size_t)labels->value.len, true);
        strbuf_add(to, "\"", 1);
        between = ',';
    }
    if (more && *more) {
        strbuf_addf(to, "%c%s", between, more + 1);
        between = ',';
    }
    if (le) strbuf_addf(to, "%cle=\"%s\"", between, le);
    strbuf_adds(to, between == ',' || le ? "} " : " ");
}

static void add_number(struct strbuf *to, double v) {
    if (isnan(v))
        strbuf_adds(to, "NaN\n");
    else if (isinf(v))
        strbuf_adds(to, v > 0 ? "+Inf\n" : "-Inf\n");
    else
        strbuf_addf(to, "%.15g\n", v);
}

void metric_sample(struct metric_text *to, enum metric_id id, const struct metric_label *labels,
                   double value) {
    metric_sample_with(to, id, labels, NULL, value);
}

void metric_sample_with(struct metric_text *to, enum metric_id id, const struct metric_label *labels,
                        const char *more, double value) {
    const char *name = name_in(to, id);
    if (!name) return;
    add_name(&to->text, name, "", labels, more, NULL);
    add_number(&to->text, value);
}

void metric_int(struct metric_text *to, enum metric_id id, const struct metric_label *labels, int64_t value) {
    const char *name = name_in(to, id);
    if (!name) return;
    add_name(&to->text, name, "", labels, NULL, NULL);
    strbuf_addf(&to->text, "%lld\n", (long long)value);
}

static void add_totals(struct metric_text *to, const char *name, const struct metric_label *labels,
                       const struct histogram_view *v) {
    add_name(&to->text, name, "_sum", labels, NULL, NULL);
    add_number(&to->text, (double)v->sum_ns / 1e6);
    add_name(&to->text, name, "_count", labels, NULL, NULL);
    strbuf_addf(&to->text, "%lld\n", (long long)v->count);
}

void metric_histogram(struct metric_text *to, enum metric_id id, const struct metric_label *labels,
                      const struct histogram_view *v) {
    const char *name = name_in(to, id);
    if (to->alias) metric_int(to, id, labels, v->count);
    if (!name || to->alias) return;

    char bound[32];
    int64_t below = 0;
    for (int i = 0; i < HISTOGRAM_BUCKETS; i++) {
        below += v->counts[i];
        if (i < HISTOGRAM_BUCKETS - 1)
            snprintf(bound, sizeof bound, "%.15g", (double)histogram_bounds[i] / 1e6);
        add_name(&to->text, name, "_bucket", labels, NULL, i < HISTOGRAM_BUCKETS - 1 ? bound : "+Inf");
        strbuf_addf(&to->text, "%lld\n", (long long)below);
    }
    add_totals(to, name, labels, v);
}

/* Those of Kafka's histograms, spelled as by the JMX exporter. */
void metric_summary(struct metric_text *to, enum metric_id id, const struct metric_label *labels,
                    const struct histogram_view *v, const struct histogram_view *before) {
    static const int thousandths[] = {500, 750, 950, 980, 990, 999};
    const char *name = name_in(to, id);
    if (to->alias) metric_int(to, id, labels, v->count);
    if (!name || to->alias) return;

    for (size_t i = 0; i < sizeof thousandths / sizeof *thousandths; i++) {
        char label[32];
        int q = thousandths[i];
        snprintf(label, sizeof label, ",quantile=\"0.%d\"", q % 10 ? q : q / 10);
        metric_sample_with(to, id, labels, label, histogram_quantile_ms(v, before, q / 1000.0));
    }
    add_totals(to, name, labels, v);
}

void metric_one(struct metric_text *to, enum metric_id id, double value) {
    metric_head(to, id);
    metric_sample(to, id, NULL, value);
}
