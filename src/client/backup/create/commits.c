#include "client/backup/create/commits.h"

#include "api/offset_fetch.h"
#include "base/sort.h"
#include "client/admin/groups/answers.h"
#include "client/admin/groups/batch.h"
#include "kafka/wire/kerr.h"

enum {
    OFFSET_FETCH_ONE_GROUP = 7,
    GROUPS_PER_BATCH = 200, /* a coordinator builds the whole answer in memory */
};

typedef struct offset_fetch_response_offset_fetch_response_group fetched_group;
typedef struct list_groups_response_listed_group listed_group;

/* Leaves out an offset in a partition that the point lacks. The metadata is borrowed. */
static void keep_commit(struct backup *backup, struct point *point, struct point_group *group,
                        const struct point_topic *topic, struct point_commit commit) {
    if (commit.partition < 0 || commit.partition >= topic->partitions.n || commit.offset < 0) return;

    mutex_lock(&backup->lock);
    commit.metadata.s = point_keep(point, commit.metadata);
    mutex_unlock(&backup->lock);
    commit.topic = topic->name;
    vec_push(&group->commits, commit);
}

/* The answers for one group and for many have the same fields in different types. Both functions return the
 * first error. */
static int16_t keep_single(struct backup_worker *worker, struct point *point, struct point_group *group,
                           const struct offset_fetch_response *answer) {
    for (int i = 0; i < answer->topics_n; i++) {
        const struct point_topic *topic =
            point_find_topic(point, admin_cstr(&worker->admin, answer->topics[i].name));
        for (int k = 0; topic && k < answer->topics[i].partitions_n; k++) {
            typeof(answer->topics->partitions) found = &answer->topics[i].partitions[k];
            if (found->error_code) return found->error_code;

            keep_commit(worker->backup, point, group, topic,
                        (struct point_commit){NULL, found->partition_index, found->committed_leader_epoch,
                                              found->committed_offset, found->metadata});
        }
    }
    return 0;
}

static int16_t keep_batched(struct backup_worker *worker, struct point *point, struct point_group *group,
                            const fetched_group *answer) {
    for (int i = 0; i < answer->topics_n; i++) {
        const struct point_topic *topic =
            point_find_topic(point, admin_cstr(&worker->admin, answer->topics[i].name));
        for (int k = 0; topic && k < answer->topics[i].partitions_n; k++) {
            typeof(answer->topics->partitions) found = &answer->topics[i].partitions[k];
            if (found->error_code) return found->error_code;

            keep_commit(worker->backup, point, group, topic,
                        (struct point_commit){NULL, found->partition_index, found->committed_leader_epoch,
                                              found->committed_offset, found->metadata});
        }
    }
    return 0;
}

static int16_t offset_fetch_error(const void *response) {
    return ((const struct offset_fetch_response *)response)->error_code;
}

/* Follows the group to its coordinator, and waits while that is loading. */
static void read_one_group(struct backup_worker *worker, struct point *point, struct point_group *group) {
    struct offset_fetch_request request;
    struct offset_fetch_response response;
    offset_fetch_request_init(&request);
    request.group_id = kstr_of(group->name);
    request.topics_n = -1;
    if (admin_call(&worker->admin, &(struct client_call){.key = API_OFFSET_FETCH,
                                                         .at_most = OFFSET_FETCH_ONE_GROUP,
                                                         .target = CLIENT_GROUP,
                                                         .name = group->name,
                                                         .request = &request,
                                                         .response = &response,
                                                         .arena = &worker->admin.arena,
                                                         .error = offset_fetch_error}))
        return;

    /* A group that has been deleted meanwhile has no commits. */
    int16_t code = response.error_code == KERR_GROUP_ID_NOT_FOUND ? 0 : response.error_code;
    if (!code) code = keep_single(worker, point, group, &response);
    if (code)
        backup_fail_with(worker->backup, code, "cannot read the commits of group '%s': %s (%s)", group->name,
                         kerr_message(code), kerr_name(code));
}

/* What one task reads. */
struct task {
    struct backup_worker *worker;
    struct point *point;
    const listed_group *listed; /* all, in the order of the point's groups */
};

/* Without a view of each group, whose making takes quadratic time in the group's partitions. */
static void read_groups_of_run(const struct group_run *run, void *context) {
    const struct task *task = context;
    struct offset_fetch_request request = {.group_id = run->names[0], .topics_n = -1, .groups_n = run->n};
    struct offset_fetch_response response;
    BACKUP_ALLOC(task->worker, request.groups, run->n);
    for (int32_t i = 0; i < run->n; i++) {
        offset_fetch_request_offset_fetch_request_group_init(&request.groups[i]);
        request.groups[i].group_id = run->names[i];
        request.groups[i].topics_n = -1;
    }

    /* With the whole timeout, because the groups may be large. Before version 8, the answer has no list. */
    if (client_do(run->admin->client, &(struct client_call){.key = API_OFFSET_FETCH,
                                                            .at_most = OFFSET_FETCH_BY_NAME,
                                                            .target = CLIENT_GROUP,
                                                            .name = admin_cstr(run->admin, run->names[0]),
                                                            .request = &request,
                                                            .response = &response,
                                                            .arena = &run->admin->arena}))
        return;

    sort_by(response.groups, response.groups_n, group_id);
    for (int32_t i = 0; i < run->n; i++) {
        struct point_group *group = &task->point->groups.at[run->groups[i]->listed - task->listed];
        const fetched_group *fetched =
            sorted_find(response.groups, response.groups_n, group_id, run->names[i]);
        run->groups[i]->is_answered =
            fetched && !fetched->error_code && !keep_batched(task->worker, task->point, group, fetched);
    }
}

static void read_batch(struct backup_worker *worker, void *arg, int index) {
    struct task task = *(const struct task *)arg;
    task.worker = worker;
    int first = index * GROUPS_PER_BATCH, left = task.point->groups.n - first;

    struct group_batch batch;
    group_batch_ask(&batch, &worker->admin, task.listed + first,
                    left < GROUPS_PER_BATCH ? left : GROUPS_PER_BATCH, 0);
    group_batch_ask_runs(&batch, read_groups_of_run, &task);

    for (int32_t i = 0; i < batch.n && !worker->backup->failed; i++) {
        if (batch.groups[i].is_answered) continue;

        struct point_group *group = &task.point->groups.at[first + i];
        group->commits.n = 0;
        read_one_group(worker, task.point, group);
    }
    worker->backup->done += batch.n;
    group_batch_free(&batch);
}

int commits_note(struct backup *backup, struct point *point) {
    listed_group *listed;
    int count = point->groups.n;
    BACKUP_ALLOC(&backup->main, listed, count);
    for (int i = 0; i < count; i++) listed[i].group_id = kstr_of(point->groups.at[i].name);

    return backup_run_tasks(backup, "reading groups", count, read_batch, &(struct task){NULL, point, listed},
                            (count + GROUPS_PER_BATCH - 1) / GROUPS_PER_BATCH);
}
