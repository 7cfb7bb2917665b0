/* Metrics as text in Prometheus' format (version 0.0.4): families of spec/metrics, each with its help and
 * type before its samples. */
#ifndef OTTLA_BASE_METRICS_TEXT_H
#define OTTLA_BASE_METRICS_TEXT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/metrics/histogram.h"
#include "base/strbuf.h"

enum metric_id {
#define METRIC(id, ...) METRIC_##id,
#include "metric_list.h"
#undef METRIC
    METRICS
};

enum { METRIC_ALIASES = 2 };

struct metric_text {
    struct strbuf text;
    /* 0: families have their own names. From 1 to METRIC_ALIASES: they have that alias, and nothing is
     * written of a family without it. */
    int alias;
    bool omits_exporters; /* nothing is written of the families that have EXPORTER_ in their ID */
};

const char *metric_name(enum metric_id id);

/* The lines before the first sample of a family. */
void metric_head(struct metric_text *to, enum metric_id id);

struct metric_label {
    const char *name;
    struct kstr value;
};
/* One sample; the labels end with one without name; NULL: none. */
void metric_sample(struct metric_text *to, enum metric_id id, const struct metric_label *labels,
                   double value);
/* more: further labels after those, preformatted: ,name="value"… */
void metric_sample_with(struct metric_text *to, enum metric_id id, const struct metric_label *labels,
                        const char *more, double value);
void metric_int(struct metric_text *to, enum metric_id id, const struct metric_label *labels, int64_t value);
/* The samples of a histogram, in ms. An alias of a histogram or a summary names only its count. */
void metric_histogram(struct metric_text *to, enum metric_id id, const struct metric_label *labels,
                      const struct histogram_view *v);
/* A family of histograms as summaries: its head, and the samples of one. The quantiles are
 * those of the times that were recorded since `before`. */
void metric_summary_head(struct metric_text *to, enum metric_id id);
void metric_summary(struct metric_text *to, enum metric_id id, const struct metric_label *labels,
                    const struct histogram_view *v, const struct histogram_view *before);
/* Head and only sample. */
void metric_one(struct metric_text *to, enum metric_id id, double value);

#endif
