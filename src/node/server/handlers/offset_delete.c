/* OffsetDelete: topics and partitions that do not exist, or that the client may not read, get their error
 * here; the rest goes to the coordinator, which also checks the group. KafkaApis.handleOffsetDeleteRequest,
 * OffsetDeleteResponse.Builder. */
#include "node/server/handlers/handlers.h"

#include <string.h>

#include "api/offset_delete.h"
#include "base/hashmap.h"
#include "node/cluster/image/image.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/audited.h"

struct delete_offsets {
    struct offset_delete_request valid;
    struct offset_delete_response errors; /* later the whole answer */
};

/* Partitions of a topic that exists go to `valid`, the others to `errors`. */
static bool sort_topic(struct request *r, struct delete_offsets *d,
                       const struct offset_delete_request_offset_delete_request_topic *t) {
    bool may = access_allowed(r, ACL_READ, ACL_TOPIC, t->name);
    const struct topic *topic =
        may ? image_topic_by_name(request_image(r), t->name.s ? t->name.s : "", (size_t)t->name.len) : NULL;
    struct offset_delete_request_offset_delete_request_topic *valid = &d->valid.topics[d->valid.topics_n];
    struct offset_delete_response_offset_delete_response_topic *o = &d->errors.topics[d->errors.topics_n];
    valid->name = o->name = t->name;
    valid->partitions = request_array(r, (size_t)t->partitions_n, sizeof *valid->partitions);
    o->partitions = request_array(r, (size_t)t->partitions_n, sizeof *o->partitions);
    if (!valid->partitions || !o->partitions) return false;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        int32_t index = t->partitions[i].partition_index;
        if (topic && topic_partition(topic, index))
            valid->partitions[valid->partitions_n++] = t->partitions[i];
        else
            o->partitions[o->partitions_n++] =
                (struct offset_delete_response_offset_delete_response_partition){
                    .partition_index = index,
                    .error_code = may ? KERR_UNKNOWN_TOPIC_OR_PARTITION : KERR_TOPIC_AUTHORIZATION_FAILED};
    }
    d->valid.topics_n += valid->partitions_n > 0;
    d->errors.topics_n += o->partitions_n > 0 || !topic;
    return true;
}

static bool merge(struct request *r, struct delete_offsets *d, const struct offset_delete_response *from) {
    struct hashmap refused; /* by name */
    bool ok = true;
    hashmap_init(&refused, r->node->seed);
    for (int32_t k = d->errors.topics_n; k--;) {
        struct kstr name = d->errors.topics[k].name;
        hashmap_put(&refused, name.s, (size_t)name.len, &d->errors.topics[k]);
    }
    for (int32_t i = 0; ok && i < from->topics_n; i++) {
        struct offset_delete_response_offset_delete_response_topic *t = &from->topics[i], *same;
        same = hashmap_get(&refused, t->name.s, (size_t)t->name.len);
        if (!same) {
            d->errors.topics[d->errors.topics_n++] = *t;
            continue;
        }
        size_t n = (size_t)same->partitions_n, more = (size_t)t->partitions_n;
        struct offset_delete_response_offset_delete_response_partition *all =
            request_array(r, n + more, sizeof *all);
        ok = all;
        if (!ok) break;
        memcpy(all, same->partitions, n * sizeof *all);
        memcpy(all + n, t->partitions, more * sizeof *all);
        same->partitions = all;
        same->partitions_n += t->partitions_n;
    }
    hashmap_free(&refused);
    return ok;
}

static void finish(struct request *r) {
    struct delete_offsets *d = ((struct coord_call *)r->state)->context;
    const struct offset_delete_response *from = coord_call_response(r);
    if (!from) return;
    if (from->error_code)
        request_finish(r, from);
    else if (merge(r, d, from))
        request_finish(r, &d->errors);
    else
        request_fail(r, "out of memory");
}

void handle_offset_delete(struct request *r, const struct offset_delete_request *in) {
    request_audit(r, in);

    struct delete_offsets *d = request_alloc(r, sizeof *d);
    offset_delete_response_init(&d->errors);
    d->valid.group_id = in->group_id;
    d->valid.topics = request_array(r, (size_t)in->topics_n, sizeof *d->valid.topics);
    d->errors.topics =
        request_array(r, (size_t)in->topics_n * 2, sizeof *d->errors.topics); /* room for the answer, too */
    struct coord_call *call =
        d->valid.topics && d->errors.topics ? coord_call_begin(r, COORDINATOR_GROUP, 1) : NULL;
    if (!call) {
        request_fail(r, "out of memory");
        return;
    }
    call->context = d;
    call->ops[0].api = GROUP_API_OFFSET_DELETE;
    call->ops[0].request = &d->valid;
    bool ok = true, may = coord_call_may(call, 0, ACL_DELETE);
    for (int32_t i = 0; may && ok && i < in->topics_n; i++) ok = sort_topic(r, d, &in->topics[i]);
    if (ok)
        coord_call_send(call, finish);
    else
        request_fail(r, "out of memory");
}
