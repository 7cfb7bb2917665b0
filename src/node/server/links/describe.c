/* Serves DescribeLinks. With ownOnly a worker answers, because that needs only the locks of logs. Otherwise a
 * task asks the other brokers, link by link. */
#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "base/sort.h"
#include "kafka/link/verbs.h"
#include "node/server/links/acls.h"
#include "node/server/links/links.h"
#include "node/server/links/missing.h"
#include "node/server/network/request.h"
#include "node/server/node.h"

/* After this long, a broker that is silent no longer costs its full timeout for each link. */
enum { DESCRIBE_MS = 5000 };

struct own_report {
    struct job job;
    struct request *request;
    const struct describe_links_request *in;
};

static void answer_own(struct job *job) { /* worker */
    const struct own_report *own = container_of(job, struct own_report, job);
    struct describe_links_response out;
    struct arena a;
    work_arena_init(&a);
    report_own(own->request->node, own->in, &a, &out);
    answer_with_copy(own->request, &out);
    arena_free(&a);
}

/* The link borrows from `w` afterwards. */
static void add_progress(struct work *w, const struct describe_links_request *in,
                         struct describe_links_response_link *link) {
    w->wants_acl_report = in->with_acls && w->link.acls;
    if (w->link.state != LINK_ENDED || in->with_epochs) progress_gather(w, in->with_epochs);
    const struct describe_links_response_link *driven = w->driven;

    struct acl_report acls = acl_report_of(driven);
    if (in->with_acls) acl_report_warn_of_wildcards(&acls, &w->scratch, w->image, &w->link);
    acl_report_put(&acls, link);
    missing_describe(&w->link, &w->scratch, link);

    link->state = kstr_of(link_state_name(w->link.state));
    link->synced_ago_ms = driven ? driven->synced_ago_ms : -1;
    link->error = driven ? driven->error : KSTR_NULL;
    if (progress_is_silent(w, link->driver) && w->link.state == LINK_RUNNING)
        link->error = kstr_of(
            arena_printf(&w->scratch, "Broker %d drives the link, and does not answer.", link->driver));

    link->topics =
        work_array(&w->scratch, w->topics_n + (driven ? driven->topics_n : 0), sizeof *link->topics);
    link->topics_n = 0;
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        topic_report *topic = &link->topics[link->topics_n++];
        *topic = progress_sum(w, t);
        if (!in->with_partitions || (t->mirror.state == MIRROR_ENDED && !in->with_epochs)) continue;

        topic->partitions = work_array(&w->scratch, t->topic->partitions_n, sizeof *topic->partitions);
        while (topic->partitions_n < t->topic->partitions_n) {
            topic->partitions[topic->partitions_n] = *progress_of(w, t, topic->partitions_n);
            topic->partitions_n++;
        }
    }

    for (int32_t i = 0; driven && i < driven->topics_n; i++)
        if (kstr_is(driven->topics[i].state, LINK_TOPIC_LEFT_ALONE) && !work_topic(w, driven->topics[i].name))
            link->topics[link->topics_n++] = driven->topics[i];
    sort_by(link->topics, link->topics_n, name);
}

static void describe(struct task *task) {
    struct request *r = task->arg;
    const struct describe_links_request *in = r->state;
    int64_t deadline = clock_mono_ms() + DESCRIBE_MS;

    struct describe_links_response out;
    struct arena a;
    work_arena_init(&a);
    report_own(task->node, &(struct describe_links_request){.name = in->name}, &a, &out);

    if (in->name.len >= 0 && !out.links_n) {
        out.error_code = KERR_RESOURCE_NOT_FOUND;
        out.error_message = KSTR("There is no link of this name.");
    }

    struct work *works = work_array(&a, out.links_n, sizeof *works);
    for (int32_t i = 0; i < out.links_n; i++) {
        work_init(&works[i], task, out.links[i].name.s, deadline);
        works[i].link.id = out.links[i].link_id;
        if (work_refresh(&works[i])) add_progress(&works[i], in, &out.links[i]);
    }

    answer_with_copy(r, &out);
    for (int32_t i = 0; i < out.links_n; i++) work_free(&works[i]);
    arena_free(&a);
}

void links_describe(struct request *r, const struct describe_links_request *in) {
    int32_t links_n;
    image_link_entries(request_image(r), &links_n);

    if (in->own_only) {
        struct own_report *own = request_alloc(r, sizeof *own);
        *own =
            (struct own_report){.job = {.work = answer_own, .lane = r->node->links}, .request = r, .in = in};
        workers_submit(r->node->workers, &own->job);
    } else if (links_n) {
        task_start_for(r, in, TASK_DESCRIPTION, describe);
    } else if (in->name.len >= 0) {
        request_reject(r, KERR_RESOURCE_NOT_FOUND, "There is no link of this name.");
    } else {
        request_reject(r, KERR_NONE, NULL);
    }
}
