/* OpenTelemetry's MetricsData (OTLP, opentelemetry/proto/metrics/v1), which clients push (KIP-714), decoded
 * into a flat list of numbers: gauges and sums as they are, histograms and summaries as NAME.count and
 * NAME.sum. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_TELEMETRY_OTLP_H
#define OTTLA_NODE_SERVER_OBSERVE_TELEMETRY_OTLP_H

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"

enum otlp_kind {
    OTLP_GAUGE,
    OTLP_DELTA, /* a sum since the last push */
    OTLP_TOTAL, /* a sum since the start */
};

enum { OTLP_POINTS_MAX = 10000 }; /* per payload */

struct otlp_point {
    const char *name, *labels; /* labels: a="b",c="d" in Prometheus' notation; resource first */
    double value;
    enum otlp_kind kind;
};

struct otlp_points {
    struct otlp_point *v; /* in the arena */
    int32_t n;
};

/* 0 or OE_MALFORMED. Whatever exceeds a limit (points, labels of a point, memory of the arena) is left out;
 * the payload still counts as valid. */
int otlp_read(const void *bytes, size_t n, struct arena *a, struct otlp_points *to);

#endif
