/* The receiving side of MirrorCommits: one operation of the group coordinator for each entry of the request.
 * A request with limits concerns all groups of this broker, so they are listed first.
 * Only a reversal adds entries to them, which say what the source has.
 * `partitionsLed` says how many partitions of __consumer_offsets the sender expects it to serve. */
#include "api/list_groups.h"
#include "api/mirror_commits.h"
#include "base/re2.h"
#include "base/secret.h"
#include "node/coordinator/group/offsets/copied_commits.h"
#include "node/coordinator/group/shard.h"
#include "node/coordinator/runtime/coord.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/links/acls.h"
#include "node/server/links/links.h"
#include "node/server/links/tails.h"
#include "node/server/network/request.h"
#include "node/server/node.h"

struct intake {
    struct coord *coord;
    const struct mirror_commits_request *in;
    struct arena *arena;
    void (*done)(void *arg, const struct mirror_commits_response *out);
    void *arg;

    int64_t link_created_ms;
    const char *group_pattern; /* the link's pattern, for a reversal */
    struct list_groups_request list_request;
    struct coord_op list, *ops;
    int32_t left;
    struct mirror_commits_response out;
};

static void finish(struct intake *x, int16_t error) {
    if (error) x->out.error_code = error;
    x->done(x->arg, &x->out);
}

static void on_group_done(struct coord_op *op) { /* the group's thread */
    struct intake *x = op->owner;
    int16_t error = op->response ? *(const int16_t *)op->response : KERR_UNKNOWN_SERVER_ERROR;

    if (!x->in->limits_n)
        x->out.group_errors[op - x->ops] = error;
    else if (error && error != KERR_GROUP_ID_NOT_FOUND)
        x->out.error_code = error;

    if (--x->left == 0) finish(x, KERR_NONE);
}

/* Gives the source's commits to the groups that the link copies. */
static void add_reversal(const struct intake *x, struct group_copied_commits *requests, int32_t n) {
    const char *error;
    struct re2_pattern *pattern =
        *x->group_pattern ? re2_compile(x->group_pattern, strlen(x->group_pattern), &error) : NULL;
    if (*x->group_pattern && !pattern) return;

    struct hashmap entries;
    hashmap_init(&entries, (uint64_t)x->link_created_ms);
    for (int32_t i = 0; i < x->in->groups_n; i++) {
        struct mirror_commits_request_group *entry = &x->in->groups[i];
        if (entry->group_id.len > 0)
            hashmap_put(&entries, entry->group_id.s, (size_t)entry->group_id.len, entry);
    }

    for (struct group_copied_commits *q = requests; q < requests + n; q++) {
        if (pattern_chooses(pattern, q->group_id))
            q->at_source = hashmap_get(&entries, q->group_id.s, (size_t)q->group_id.len);
    }
    hashmap_free(&entries);
    re2_free(pattern);
}

/* listed NULL: the entries of the request. */
static void submit(struct intake *x, const struct list_groups_response *listed) {
    int32_t n = listed ? listed->groups_n : x->in->groups_n;
    struct group_copied_commits *requests = arena_calloc(x->arena, (size_t)n + 1, sizeof *requests);
    x->ops = arena_calloc(x->arena, (size_t)n + 1, sizeof *x->ops);
    x->out.group_errors = arena_calloc(x->arena, (size_t)n + 1, sizeof *x->out.group_errors);
    if (!n || !requests || !x->ops || !x->out.group_errors) {
        finish(x, n ? KERR_UNKNOWN_SERVER_ERROR : KERR_NONE);
        return;
    }

    for (int32_t i = 0; i < n; i++) {
        requests[i] = (struct group_copied_commits){.link = x->in->link,
                                                    .link_id = x->in->link_id,
                                                    .commit_fence = x->in->commit_fence,
                                                    .link_created_ms = x->link_created_ms,
                                                    .are_limits = listed != NULL};
        if (listed) {
            requests[i].group_id = listed->groups[i].group_id;
            requests[i].commits = x->in->limits;
            requests[i].commits_n = x->in->limits_n;
        } else {
            requests[i].group_id = x->in->groups[i].group_id;
            requests[i].commits = x->in->groups[i].commits;
            requests[i].commits_n = x->in->groups[i].commits_n;
        }
        x->ops[i] = (struct coord_op){.api = GROUP_API_COPY_COMMITS,
                                      .request = &requests[i],
                                      .arena = x->arena,
                                      .done = on_group_done,
                                      .owner = x};
    }

    if (listed && x->group_pattern) add_reversal(x, requests, n);
    x->left = n;
    x->out.group_errors_n = listed ? 0 : n;
    coord_submit(x->coord, x->ops, n);
}

static void on_listed(struct coord_op *op) { /* any coordinator thread */
    struct intake *x = op->owner;
    const struct list_groups_response *listed = op->response;

    /* A broker that has not heard of its election yet lists no group of that partition, and no error. */
    if (!listed || listed->error_code)
        finish(x, listed ? listed->error_code : KERR_UNKNOWN_SERVER_ERROR);
    else if (op->partitions_asked != x->in->partitions_led)
        finish(x, KERR_NOT_COORDINATOR);
    else
        submit(x, listed);
}

static int16_t check_link(struct node *n, struct intake *x) {
    struct image *image = node_image(n);
    struct link_config link;
    struct arena secrets;
    secret_arena_init(&secrets);
    bool exists = !image_link(image, x->in->link, &secrets, &link) && uuid_equal(&link.id, &x->in->link_id);
    if (exists && x->in->is_reversal)
        x->group_pattern = arena_strndup(x->arena, link.groups, strlen(link.groups));
    secret_arena_free(&secrets);
    image_unref(image);

    if (!exists) return KERR_RESOURCE_NOT_FOUND;
    x->link_created_ms = link.created_ms;
    return link.state == LINK_RUNNING || x->in->limits_n ? KERR_NONE : KERR_POLICY_VIOLATION;
}

void coordinator_take_commits(struct node *n, const struct mirror_commits_request *in, struct arena *a,
                              void (*done)(void *arg, const struct mirror_commits_response *out), void *arg) {
    if (in->wants_names) {
        names_report(n, in, a, done, arg);
        return;
    }

    struct intake *x = arena_calloc(a, 1, sizeof *x);
    if (!x) {
        done(arg, NULL);
        return;
    }

    *x = (struct intake){.coord = coordinators_get(n->coordinators, COORDINATOR_GROUP),
                         .in = in,
                         .arena = a,
                         .done = done,
                         .arg = arg};
    mirror_commits_response_init(&x->out);

    int16_t error = check_link(n, x);
    if (error) {
        finish(x, error);
    } else if (in->limits_n) {
        x->list = (struct coord_op){
            .api = GROUP_API_LIST, .request = &x->list_request, .arena = a, .done = on_listed, .owner = x};
        coord_submit(x->coord, &x->list, 1);
    } else {
        submit(x, NULL);
    }
}

/* ---- from another broker ---- */

static void finish_request(struct request *r) { request_finish_or_fail(r, r->state, "out of memory"); }

static void on_taken(void *request, const struct mirror_commits_response *out) {
    struct request *r = request;
    r->state = (void *)(uintptr_t)out;
    request_resume(r, finish_request);
}

void links_take_commits(struct request *r, const struct mirror_commits_request *in) {
    if (in->wants_tails)
        tails_serve(r, in);
    else
        coordinator_take_commits(r->node, in, &r->arena, on_taken, r);
}
