/* DescribeTiers, a request of ottla's own: how tiered storage is doing for this broker's replicas of the
 * named topics, or of all (node/server/tiering/report.h). A figure that is not known yet is -1. copyLagMs is
 * the age of the oldest closed segment that is not copied, or 0.
 *
 * A request for all topics also gets the findings (kafka/wire/tier_finding.h).
 *
 * It needs Describe on the cluster, as DescribeLogDirs does: a problem may name the store. */
#include "node/server/handlers/handlers.h"

#include "api/describe_tiers.h"
#include "base/io/clock.h"
#include "base/search.h"
#include "node/server/network/security/access.h"
#include "node/server/tiering/report.h"

static struct describe_tiers_response_partition describe(const struct reported_tier *tier, int64_t now_ms) {
    const int64_t *figures = tier->status.figures;
    int64_t since = tier->status.waiting_since_ms;
    int64_t lag_ms = since >= 0 && since < now_ms ? now_ms - since : 0;

    return (struct describe_tiers_response_partition){
        .topic = kstr_of(tier->topic),
        .partition_index = tier->partition,
        .leads = tier->status.leads,
        .local_start_offset = figures[TIER_LOCAL_START],
        .local_bytes = figures[TIER_LOCAL_BYTES],
        .remote_bytes = figures[TIER_REMOTE_BYTES],
        .remote_segments = figures[TIER_REMOTE_SEGMENTS],
        .copy_lag_bytes = figures[TIER_COPY_LAG_BYTES],
        .copy_lag_segments = figures[TIER_COPY_LAG_SEGMENTS],
        .copy_lag_ms = figures[TIER_COPY_LAG_SEGMENTS] < 0 ? -1 : lag_ms,
        .delete_lag_bytes = figures[TIER_DELETE_LAG_BYTES],
        .problem = tier->problem ? kstr_of(tier->problem) : KSTR_NULL};
}

/* Each returns false if the request's memory is full. */
static bool add_findings(struct request *r, const struct tiering_report *report,
                         struct describe_tiers_response *out) {
    out->findings = request_array(r, (size_t)report->findings_n + 1, sizeof *out->findings);
    if (!out->findings) return false;

    for (int i = 0; i < report->findings_n; i++) {
        const struct tier_finding *f = &report->findings[i];
        out->findings[out->findings_n++] =
            (struct describe_tiers_response_finding){.kind = (int8_t)f->kind,
                                                     .topic = kstr_of(f->topic),
                                                     .folder = kstr_of(f->folder),
                                                     .partition_index = f->partition,
                                                     .partition_count = f->partitions,
                                                     .retention_ms = f->retention_ms,
                                                     .retention_bytes = f->retention_bytes};
    }
    return true;
}

static bool add_partitions(struct request *r, const struct describe_tiers_request *in,
                           struct describe_tiers_response *out) {
    struct tiering_report report;
    if (tiering_report(r->node->tiering, &r->arena, &report)) return false;

    bool *named = arena_calloc(&r->arena, (size_t)report.tiers_n + 1, sizeof *named);
    out->partitions = request_array(r, (size_t)report.tiers_n + 1, sizeof *out->partitions);
    if (!named || !out->partitions) return false;

    for (int32_t t = 0; t < in->topics_n; t++) {
        struct kstr topic = in->topics[t];
        int at = lower_bound(i, report.tiers_n, kstr_compare(kstr_of(report.tiers[i].topic), topic) < 0);
        while (at < report.tiers_n && !named[at] && kstr_is(topic, report.tiers[at].topic))
            named[at++] = true;
    }

    int64_t now_ms = clock_wall_ms();
    for (int i = 0; i < report.tiers_n; i++)
        if (in->topics_n < 0 || named[i])
            out->partitions[out->partitions_n++] = describe(&report.tiers[i], now_ms);
    return in->topics_n >= 0 || add_findings(r, &report, out);
}

void handle_describe_tiers(struct request *r, const struct describe_tiers_request *in) {
    struct describe_tiers_response *out = request_alloc(r, sizeof *out);
    describe_tiers_response_init(out);

    /* `ottla topic describe` asks for any user, so a denial is not worth an entry in the log. */
    if (!access_allowed_quietly(r, ACL_DESCRIBE, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME)))
        out->error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;

    if (!out->error_code && r->node->tiering && !add_partitions(r, in, out))
        request_fail(r, "the response exceeds the memory limit for one request");
    else
        request_finish(r, out);
}
