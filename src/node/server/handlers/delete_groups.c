/* DeleteGroups: deletes empty groups with their offsets. KafkaApis.handleDeleteGroupsRequest,
 * GroupCoordinatorService.deleteGroups. A name that is listed twice counts once.
 *
 * The steps: the group coordinator reports which share partitions each group has states of (only share groups
 * have any); the share coordinator deletes the states; the group coordinator deletes the groups for which
 * that succeeded. */
#include "node/server/handlers/handlers.h"

#include "api/delete_groups.h"
#include "base/hashmap.h"
#include "node/coordinator/group/share/share_answer.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/audited.h"
#include "node/server/node.h"
#include "node/server/share_fetch/letter_guard.h"
#include "node/server/share_fetch/share_state_call.h"

struct deletion {
    struct group_share_states asked; /* the group alone */
    struct group_share_states gone;  /* its share partitions */
    int16_t error;                   /* the error from deleting its share partitions */
};

struct deletions {
    struct deletion *groups;
    struct letter_guard *guards; /* one for each group, until the refused ones are taken out */
    int32_t n;
    struct delete_groups_response *out;
};

static void refuse_group(struct deletions *d, struct kstr group, int16_t error) {
    struct delete_groups_response_deletable_group_result *o = &d->out->results[d->out->results_n++];
    delete_groups_response_deletable_group_result_init(o);
    o->group_id = group;
    o->error_code = error;
    if (error == KERR_POLICY_VIOLATION) o->error_message = KSTR(SHARE_LETTERS_WAIT);
}

/* ---- the answers of the coordinators, last to first ---- */

static void on_deleted(struct request *r) {
    struct coord_call *call = r->state;
    const struct deletions *d = call->context;
    for (int32_t i = 0; i < call->n; i++) {
        const struct delete_groups_response_deletable_group_result *g = call->ops[i].response;
        if (!g) {
            request_fail(r, "out of memory");
            return;
        }
        d->out->results[d->out->results_n++] = *g;
    }
    request_finish(r, d->out);
}

static void delete_groups(struct request *r, struct deletions *d) {
    struct coord_call *call = coord_call_begin(r, COORDINATOR_GROUP, d->n);
    if (!call) {
        request_fail(r, "out of memory");
        return;
    }
    call->context = d;
    call->n = 0;
    for (int32_t i = 0; i < d->n; i++) {
        struct deletion *g = &d->groups[i];
        if (g->error) {
            refuse_group(d, g->asked.group, g->error);
            continue;
        }
        call->ops[call->n].api = GROUP_API_DELETE;
        call->ops[call->n++].request = &g->asked.group;
    }
    call->left = call->n;
    if (call->n)
        coord_call_send(call, on_deleted);
    else
        request_finish(r, d->out);
}

static int32_t partitions_of(const struct group_share_states *s) {
    int32_t n = 0;
    for (int32_t t = 0; t < s->topics_n; t++) n += s->topics[t].partitions_n;
    return n;
}

static void on_states_gone(struct request *r) {
    struct coord_call *call = r->state;
    struct deletions *d = call->context;
    int32_t at = 0;
    for (int32_t i = 0; i < d->n; i++) {
        struct deletion *g = &d->groups[i];
        for (int32_t left = partitions_of(&g->gone); left; left--) {
            const struct share_state_response *s = share_state_call_response(call, at++);
            if (!g->error) g->error = s ? s->error : KERR_UNKNOWN_SERVER_ERROR;
        }
    }
    delete_groups(r, d);
}

static void delete_states(struct request *r, struct deletions *d, int32_t n) {
    struct coord_call *call = share_state_call_begin(r, SHARE_STATE_DELETE, n);
    int32_t at = 0;
    if (!call) return;
    call->context = d;
    for (int32_t i = 0; i < d->n; i++) {
        const struct group_share_states *gone = &d->groups[i].gone;
        for (int32_t t = 0; t < gone->topics_n; t++)
            for (int32_t p = 0; p < gone->topics[t].partitions_n; p++) {
                struct share_state_request *s = share_state_call_at(call, at++);
                s->group = d->groups[i].asked.group;
                s->topic = gone->topics[t].id;
                s->partition = gone->topics[t].partitions[p];
            }
    }
    share_state_call_send_with_retries(call, on_states_gone);
}

static void on_notified(struct request *r) {
    struct coord_call *call = r->state;
    struct deletions *d = call->context;
    int32_t n = 0;
    for (int32_t i = 0; i < d->n; i++) {
        const struct group_share_offsets *o = call->ops[i].response;
        if (!o) {
            request_fail(r, "out of memory");
            return;
        }
        d->groups[i].error = o->error;
        if (!o->error) d->groups[i].gone = o->states;
        n += partitions_of(&d->groups[i].gone);
    }
    if (n)
        delete_states(r, d, n);
    else
        delete_groups(r, d);
}

static void on_letters_checked(struct request *r, void *context) {
    struct deletions *d = context;
    int32_t asked_n = d->n;
    d->n = 0;
    for (int32_t i = 0; i < asked_n; i++) {
        if (d->guards[i].error)
            refuse_group(d, d->groups[i].asked.group, d->guards[i].error);
        else
            d->groups[d->n++] = d->groups[i];
    }
    if (!d->n) {
        request_finish(r, d->out);
        return;
    }

    struct coord_call *call = coord_call_begin(r, COORDINATOR_GROUP, d->n);
    if (!call) {
        request_fail(r, "out of memory");
        return;
    }
    call->context = d;
    for (int32_t i = 0; i < d->n; i++) {
        call->ops[i].api = GROUP_API_SHARE_CLEAR;
        call->ops[i].request = &d->groups[i].asked;
        coord_call_may(call, i, ACL_DELETE);
    }
    coord_call_send(call, on_notified);
}

/* ---- the request ---- */

static struct deletions *collect_groups(struct request *r, const struct delete_groups_request *in) {
    struct deletions *d = request_alloc(r, sizeof *d);
    struct hashmap seen;
    d->out = request_alloc(r, sizeof *d->out);
    delete_groups_response_init(d->out);
    d->out->results = request_array(r, (size_t)in->groups_names_n, sizeof *d->out->results);
    d->groups = request_array(r, (size_t)in->groups_names_n, sizeof *d->groups);
    d->guards = request_array(r, (size_t)in->groups_names_n, sizeof *d->guards);
    if (!d->out->results || !d->groups || !d->guards) return NULL;
    hashmap_init(&seen, r->node->seed);
    for (int32_t i = 0; i < in->groups_names_n; i++) {
        struct kstr *name = &in->groups_names[i];
        if (!hashmap_put(&seen, name->s, (size_t)name->len, name)) d->groups[d->n++].asked.group = *name;
    }
    hashmap_free(&seen);
    return d;
}

void handle_delete_groups(struct request *r, const struct delete_groups_request *in) {
    request_audit(r, in);

    struct deletions *d = collect_groups(r, in);
    if (!d) {
        request_fail(r, "out of memory");
        return;
    }

    for (int32_t i = 0; i < d->n; i++)
        if (!access_on(r->node) ||
            access_check(r, ACL_DELETE, ACL_GROUP, d->groups[i].asked.group, 1, ACCESS_LOOK))
            d->guards[i].states = &d->groups[i].asked;
    letter_guard_ask(r, d->guards, d->n, on_letters_checked, d);
}
