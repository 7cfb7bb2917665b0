/* ottla cluster elect --unclean: shows what each replica of a partition holds, has the best one elected, and
 * says what is lost. The partitions are handled one after another, each in these steps:
 *   1. Ask the replicas, and choose as the controller will (kafka/wire/log_summary.h).
 *   2. If that replica lacks records, tell its broker that the loss is accepted.
 *   3. Request the election. A controller that does not rank the replicas takes the first running one, so the
 *      best one becomes the first for that moment. */
#include <stdio.h>

#include "api/elect_leaders.h"
#include "base/io/clock.h"
#include "cli/manage/cluster.h"
#include "cli/output.h"
#include "client/admin/moves/moves.h"
#include "client/admin/send.h"
#include "client/diagnosis/replica_logs.h"
#include "kafka/wire/kerr.h"

enum { UNCLEAN = 1 }; /* ElectionType */
enum { AGAIN_MS = 50, SCRATCH_BYTES = 1 << 30 };

struct election {
    struct admin *admin;
    const char *name; /* "orders:3" */
    int64_t deadline_ms;
    struct replica_logs replicas;     /* as they were before */
    const struct log_summary *leader; /* the best of them, and in the end the elected one; NULL: none */
    bool has_accepted;                /* a loss of its records */
    bool is_elected;
};

/* Sleeps a moment. False: the time is over. */
static bool may_try_again(const struct election *e) {
    if (clock_mono_ms() >= e->deadline_ms) return false;
    clock_sleep_ms(AGAIN_MS);
    return true;
}

/* ---- 1. choosing ---- */

static const struct log_summary *find_recovering(const struct replica_logs *r) {
    for (int32_t i = 0; i < r->n; i++)
        if (r->logs[i].state == SUMMARY_RECOVERING) return &r->logs[i];
    return NULL;
}

static int choose(struct election *e, const struct move_to *at) {
    const struct log_summary *recovering;
    do {
        if (replica_logs_ask(e->admin, at->topic, at->partition, &e->replicas)) return ADMIN_FAILED;
        recovering = find_recovering(&e->replicas);
    } while (recovering && may_try_again(e));

    if (recovering)
        return admin_fail(e->admin,
                          "%s: broker %d is still recovering its log, which may be the best. Try again later",
                          e->name, recovering->broker);
    e->leader = log_summary_best(e->replicas.logs, e->replicas.n, e->replicas.leader_epoch);
    return 0;
}

/* ---- 2. accepting a loss ---- */

static int accept_loss(struct election *e) {
    const struct replica_logs *r = &e->replicas;
    for (int32_t i = 0; i < r->n; i++)
        if (r->replies[i] == REPLICA_SILENT)
            return admin_fail(e->admin,
                              "%s: broker %d does not respond, and may have the records that broker %d has "
                              "lost. Try again, or stop that broker",
                              e->name, r->logs[i].broker, e->leader->broker);

    int status = replica_logs_accept_loss(e->admin, r, e->leader->broker);
    e->has_accepted = !status;
    return status;
}

/* ---- 3. electing ---- */

static int request_election(struct election *e) {
    struct elect_leaders_request_topic_partitions named = {e->replicas.topic, &e->replicas.partition, 1};
    struct elect_leaders_request request = {.election_type = UNCLEAN,
                                            .topic_partitions = &named,
                                            .topic_partitions_n = 1,
                                            .timeout_ms = e->admin->timeout_ms};
    struct elect_leaders_response response;
    const struct elect_leaders_response_partition_result *result;

    /* The controller needs a moment to learn that a loss was accepted. */
    do {
        if (admin_done(e->admin, admin_send_controller(e->admin, API_ELECT_LEADERS, &request, &response)))
            return ADMIN_FAILED;
        if (response.error_code) return admin_reject(e->admin, "elect", response.error_code, KSTR_NULL);
        if (response.replica_election_results_n != 1 ||
            response.replica_election_results->partition_result_n != 1)
            return admin_fail(e->admin, "%s: the controller's response does not include this partition",
                              e->name);
        result = response.replica_election_results->partition_result;
    } while (e->has_accepted && result->error_code == KERR_ELIGIBLE_LEADERS_NOT_AVAILABLE &&
             may_try_again(e));

    /* It may then elect that replica by itself. */
    bool was_needless = result->error_code == KERR_ELECTION_NOT_NEEDED;
    e->is_elected = !result->error_code || (was_needless && e->has_accepted);
    if (e->is_elected || was_needless) return 0;
    return admin_reject(e->admin, e->name, result->error_code, result->error_message);
}

static bool must_reorder(const struct election *e) {
    const struct replica_logs *r = &e->replicas;
    if (!e->leader || r->controller_ranks) return false;

    for (int32_t i = 0; &r->logs[i] != e->leader; i++)
        if (r->replies[i] != REPLICA_DOWN) return true;
    return false;
}

/* A new order of the replicas would replace a reassignment that is in progress. */
static int check_not_moving(const struct election *e) {
    struct list_partition_reassignments_response going;
    struct move_to at = {e->replicas.topic, e->replicas.partition};
    int32_t found = 0;
    if (moves_ask(e->admin, &going)) return ADMIN_FAILED;
    if (!moves_going(e->admin, &going, &at, 1, &found)) return admin_fail(e->admin, "too many reassignments");
    if (!found) return 0;

    return admin_fail(e->admin,
                      "%s is being reassigned, and this controller would not elect its best replica. Stop "
                      "the brokers that are listed before broker %d in its replicas, and try again",
                      e->name, e->leader->broker);
}

/* first NULL: the original order. No records are copied. */
static int reorder(const struct election *e, const struct log_summary *first) {
    const struct replica_logs *r = &e->replicas;
    struct move_to move = {r->topic, r->partition,
                           arena_calloc(&e->admin->arena, (size_t)r->n, sizeof(int32_t))};
    if (!move.replicas) return admin_fail(e->admin, "too many replicas");

    if (first) move.replicas[move.replicas_n++] = first->broker;
    for (int32_t i = 0; i < r->n; i++)
        if (&r->logs[i] != first) move.replicas[move.replicas_n++] = r->logs[i].broker;
    return moves_begin(e->admin, &move, 1, false, 0);
}

static int elect_best(struct election *e) {
    if (!must_reorder(e)) return request_election(e);
    if (check_not_moving(e) || reorder(e, e->leader)) return ADMIN_FAILED;

    int status = request_election(e);
    return reorder(e, NULL) ? ADMIN_FAILED : status;
}

/* Another replica may have returned since they were asked. */
static int learn_leader(struct election *e) {
    int32_t leader;
    do {
        if (replica_logs_ask_leader(e->admin, &e->replicas, &leader)) return ADMIN_FAILED;
    } while (leader < 0 && may_try_again(e));
    if (leader < 0)
        return admin_fail(e->admin, "%s: a leader was elected, but the brokers do not report one", e->name);

    e->leader = NULL;
    for (int32_t i = 0; i < e->replicas.n; i++)
        if (e->replicas.logs[i].broker == leader) e->leader = &e->replicas.logs[i];
    return 0;
}

/* ---- what is lost ---- */

/* Offsets that a replica has or had, and the new leader lacks. `to` is the first one after them. */
struct loss {
    int64_t from, to;
};

/* Empty if either log is unknown. */
static struct loss loss_of(const struct log_summary *log, const struct log_summary *leader) {
    if (!leader || !log_summary_has_log(leader) || !log_summary_has_log(log)) return (struct loss){0};
    if (leader->state != SUMMARY_INTACT && leader->size_bytes == 0)
        return (struct loss){0, log->reached_offset};
    if (!log->epochs_n || !leader->epochs_n) { /* only their offsets can be compared */
        int64_t end = log->end_offset < leader->end_offset ? log->end_offset : leader->end_offset;
        return (struct loss){end, log->reached_offset};
    }
    return (struct loss){log_summary_common_end(log, leader), log->reached_offset};
}

/* May records be lost that no offsets can be given for? */
static bool has_unknown_loss(const struct log_summary *log, const struct log_summary *leader) {
    if (log == leader) return log->state != SUMMARY_INTACT && log->size_bytes > 0;
    return log->was_eligible && !log_summary_has_log(log);
}

/* ---- output ---- */

static const char *state_name(const struct replica_logs *r, int32_t i) {
    static const char *const names[] = {
        [REPLICA_OFFSETS_ONLY] = "unchecked", [REPLICA_SILENT] = "silent", [REPLICA_DOWN] = "down"};
    return r->replies[i] == REPLICA_REPORTED ? summary_state_names[r->logs[i].state] : names[r->replies[i]];
}

static void add_number(struct json *j, struct table *t, const char *key, bool is_known, int64_t value) {
    table_add_known(t, is_known ? value : -1);
    if (is_known)
        json_int(j, key, value);
    else
        json_nil(j, key);
}

static void add_replica(const struct election *e, int32_t i, struct json *j, struct table *t) {
    const struct log_summary *log = &e->replicas.logs[i];
    bool has_log = log_summary_has_log(log),
         is_reported = has_log && e->replicas.replies[i] == REPLICA_REPORTED;
    struct loss loss = loss_of(log, e->leader);

    json_open(j, '{');
    add_number(j, t, "broker", true, log->broker);
    table_add(t, "%s", state_name(&e->replicas, i));
    json_text(j, "state", state_name(&e->replicas, i));
    table_add(t, "%s", log->was_eligible ? "yes" : "no");
    json_bool(j, "was_in_sync", log->was_eligible);
    add_number(j, t, "start", has_log, log->start_offset);
    add_number(j, t, "end", has_log, log->end_offset);
    add_number(j, t, "epoch", log_summary_epoch(log) >= 0, log_summary_epoch(log));
    add_number(j, t, "bytes", is_reported, log->size_bytes);

    if (loss.from < loss.to) {
        json_open_member(j, "lost", '{');
        json_int(j, "first", loss.from);
        json_int(j, "last", loss.to - 1);
        json_close(j, '}');
    } else {
        json_nil(j, "lost");
    }
    json_bool(j, "unknown_loss", e->leader && has_unknown_loss(log, e->leader));
    json_close(j, '}');
}

static void print_losses(const struct election *e) {
    const struct log_summary *leader = e->leader;
    bool any = false;

    for (const struct log_summary *log = e->replicas.logs; log < e->replicas.logs + e->replicas.n; log++) {
        struct loss loss = loss_of(log, leader);
        if (loss.from < loss.to)
            printf("  lost: offsets %lld to %lld, which broker %d had\n", (long long)loss.from,
                   (long long)loss.to - 1, log->broker);

        bool is_unknown = has_unknown_loss(log, leader);
        if (is_unknown && log == leader && log->state == SUMMARY_DAMAGED)
            printf("  lost: the damaged records of broker %d that no running replica has; `ottla log scrub "
                   "--status` names them\n",
                   log->broker);
        else if (is_unknown && log == leader)
            printf("  lost: any records that are missing within the log of broker %d\n", log->broker);
        else if (is_unknown)
            printf("  lost: whatever broker %d has from offset %lld on; it was in sync, but its log is "
                   "unreachable\n",
                   log->broker, (long long)leader->end_offset);
        any |= is_unknown || loss.from < loss.to;
    }
    if (!any) printf("  no replica is known to have had more records\n");
}

static void print_outcome(const struct election *e, bool is_dry) {
    bool has_unchecked = false;
    for (int32_t i = 0; i < e->replicas.n; i++)
        has_unchecked |= e->replicas.replies[i] == REPLICA_OFFSETS_ONLY;
    if (has_unchecked)
        printf("Unchecked replicas were compared by offsets only. Apache Kafka and older versions of ottla "
               "do not report epochs or damage, and ottla reports them only to users with Describe on the "
               "cluster.\n");
    if (!e->leader) return;

    printf("%s: broker %d %s", e->name, e->leader->broker, is_dry ? "would lead" : "leads");
    if (log_summary_has_log(e->leader))
        printf(", and new records begin at offset %lld", (long long)e->leader->reached_offset);
    printf("\n");
    print_losses(e);
}

static void show(const struct cli *c, const struct election *e, struct json *j) {
    static const char *const headings[] = {"-broker", "log",    "was in sync", "-start",
                                           "-end",    "-epoch", "-bytes"};
    struct table t;
    table_init(&t, headings, 7);

    json_open(j, '{');
    json_str(j, "topic", e->replicas.topic);
    json_int(j, "partition", e->replicas.partition);
    json_int(j, "leader", e->leader ? e->leader->broker : -1);
    json_bool(j, "accepted_loss", e->has_accepted);
    json_open_member(j, "replicas", '[');
    for (int32_t i = 0; i < e->replicas.n; i++) add_replica(e, i, j, &t);
    json_close(j, ']');
    json_close(j, '}');

    if (c->json) {
        table_free(&t);
        return;
    }
    printf("The replicas of %s:\n", e->name);
    table_print(&t);
    print_outcome(e, cli_has(c, "dry-run"));
}

/* ---- the command ---- */

static bool lacks_records(const struct election *e) {
    return e->leader && e->leader->state != SUMMARY_INTACT;
}

/* An only replica can be named the leader, and refuse to lead. */
static bool is_needed(const struct election *e) {
    return e->replicas.n > 0 && (e->replicas.leader < 0 || lacks_records(e));
}

static int run_dry(const struct cli *c, struct election *e, const struct move_to *at, struct json *j) {
    if (choose(e, at)) return ADMIN_FAILED;
    if (!e->replicas.n && e->replicas.leader < 0) return admin_fail(e->admin, "%s does not exist", e->name);
    if (is_needed(e)) show(c, e, j);
    return 0;
}

static int run_election(const struct cli *c, struct election *e, const struct move_to *at, struct json *j) {
    /* A replica that has just found its loss gives up the leadership meanwhile. */
    int status;
    do {
        if (choose(e, at)) return ADMIN_FAILED;
        status = lacks_records(e) ? accept_loss(e) : 0;
    } while (status == REPLICA_LOGS_OUTDATED && may_try_again(e));
    if (status == REPLICA_LOGS_OUTDATED)
        status = admin_fail(e->admin, "%s: its leader keeps changing, so no loss was accepted", e->name);

    /* Even if no election seems needed, the controller has the last word. */
    bool was_needed = is_needed(e);
    if (!status) status = was_needed ? elect_best(e) : request_election(e);
    if (!status && e->is_elected) status = learn_leader(e);

    if (!e->is_elected) e->leader = NULL;
    if (was_needed) show(c, e, j);
    return status;
}

int cluster_elect_unclean(const struct cli *c, const struct admin *a, const struct move_to *v, int n) {
    int worst = 0;
    int64_t elected = 0;
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_open_member(&j, "partitions", '[');

    for (int i = 0; i < n; i++) {
        struct admin brief = *a; /* each partition fetches the metadata of its whole topic */
        arena_init(&brief.arena, SCRATCH_BYTES);
        struct election e = {
            .admin = &brief,
            .name = arena_printf(&brief.arena, "%.*s:%d", v[i].topic.len, v[i].topic.s, v[i].partition),
            .deadline_ms = clock_mono_ms() + a->timeout_ms};
        int status = cli_has(c, "dry-run") ? run_dry(c, &e, &v[i], &j) : run_election(c, &e, &v[i], &j);
        elected += e.is_elected;
        arena_free(&brief.arena);

        if (status) worst = status;
        if (status && !client_is_reached(a->client)) break;
    }

    json_close(&j, ']');
    json_int(&j, "elected", elected);
    json_close(&j, '}');
    json_print_if(c->json, &j);
    if (!c->json && !cli_has(c, "dry-run"))
        printf("%lld leader%s elected\n", (long long)elected, elected == 1 ? "" : "s");
    return worst;
}
