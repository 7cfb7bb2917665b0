/* ottla log scrub: has the nodes read their logs now, follows their passes, and reports what they have found.
 *
 *     list the nodes → start → ask until no pass runs → ask a little longer while damage remains →
 *     compare the replicas (scrub_compare.h) → report
 *
 * --no-wait ends after the start, and --status only asks once. Neither compares, and nor does --node. */
#include <stdio.h>

#include "api/describe_cluster.h"
#include "base/io/clock.h"
#include "base/time/date.h"
#include "cli/admin.h"
#include "cli/disk/log.h"
#include "cli/disk/scrub_compare.h"
#include "cli/output.h"
#include "cli/terminal.h"
#include "client/admin/damage.h"
#include "client/admin/quorum.h"

enum {
    FIRST_PAUSE_MS = 50,
    LONGEST_PAUSE_MS = 500,
    REPAIRS_MS = 5000,     /* how long the repairs after the passes are waited for */
    SILENCE_MS = 15000,    /* how long a node may fail to answer during its pass */
    SPARSE_MS = 30 * 1000, /* between two lines of progress, outside of a terminal */
    BYTES_TEXT = 24
};

enum mode { FOLLOW, START_ONLY, STATUS_ONLY };

/* Sums over the directories of a node. */
struct totals {
    double done, total; /* bytes of the present pass */
    int64_t read, found, repaired, files;
    int64_t ended_ms; /* the oldest of their last passes; 0: one has had none */
    bool running;
};

struct scrubbed_node {
    struct node_damage *now;
    struct scrub_logs_response before; /* the answer to the start; empty: there was none */
    bool is_watched;                   /* it is asked again */
    int64_t heard_ms;                  /* monotonic */
};

struct scrubbing {
    struct admin *admin;
    struct admin round; /* the same, with memory for the answers of one round */
    enum mode mode;
    struct scrubbed_node *nodes;
    int32_t count;
    struct cluster_comparison comparison; /* empty: there was none */
};

static int64_t add_saturating(int64_t sum, int64_t n) {
    return n < 0 || __builtin_add_overflow(sum, n, &sum) ? INT64_MAX : sum;
}

static struct totals totals_of(const struct scrub_logs_response *answer) {
    struct totals t = {0};
    for (int32_t i = 0; i < answer->directories_n; i++) {
        const struct scrub_logs_response_directory *d = &answer->directories[i];
        t.done += (double)d->bytes_done;
        t.total += (double)d->bytes_total;
        t.read = add_saturating(t.read, d->bytes_read);
        t.found = add_saturating(t.found, d->ranges_found);
        t.repaired = add_saturating(t.repaired, d->bytes_repaired);
        t.files = add_saturating(t.files, d->files_repaired);
        t.running |= d->running && !d->offline;
        if (!i || d->ended_ms < t.ended_ms) t.ended_ms = d->ended_ms;
    }
    return t;
}

static int64_t growth(int64_t now, int64_t before) { return now < before ? now : now - before; }

/* What the node has done since the start of the pass, or else since its own start. */
static struct totals work_of(const struct scrubbed_node *node) {
    struct totals t = totals_of(&node->now->answer), before = totals_of(&node->before);
    t.read = growth(t.read, before.read);
    t.found = growth(t.found, before.found);
    t.repaired = growth(t.repaired, before.repaired);
    t.files = growth(t.files, before.files);
    return t;
}

/* ---- the nodes ---- */

/* The registration of a controller outlives its removal from the quorum. */
static bool is_former_controller(struct admin *a, const struct node_damage *node) {
    struct quorum_view quorum;
    return node->via != node->id && node->reply == DAMAGE_SILENT && quorum_try(a, &quorum) &&
           !quorum_voter(&quorum, node->id);
}

/* Also brokers that are fenced: they are not passed over in silence. */
static int ask_brokers(struct admin *a, struct describe_cluster_response *cluster) {
    struct describe_cluster_request request;
    describe_cluster_request_init(&request);
    request.include_fenced_brokers = true;

    int status = admin_ask(a, API_DESCRIBE_CLUSTER, &request, cluster);
    if (status || !cluster->error_code) return status;
    return admin_reject(a, "log scrub", cluster->error_code, cluster->error_message);
}

/* Asks each node once. only: a node's id, or -1 for all. */
static int find_nodes(struct scrubbing *s, int32_t only) {
    struct admin *a = s->admin;
    struct describe_cluster_response cluster;
    int status = ask_brokers(a, &cluster);
    if (status) return status;

    int32_t *up = arena_calloc(&a->arena, (size_t)cluster.brokers_n + 1, sizeof *up), up_n = 0;
    struct node_damage *down = arena_calloc(&a->arena, (size_t)cluster.brokers_n + 1, sizeof *down);
    int32_t down_n = 0;
    bool is_broker = false;
    if (!up || !down) return cli_fail("too many brokers");
    for (int32_t i = 0; i < cluster.brokers_n; i++) is_broker |= cluster.brokers[i].broker_id == only;
    for (int32_t i = 0; i < cluster.brokers_n; i++) {
        int32_t id = cluster.brokers[i].broker_id;
        if (is_broker && id != only) continue;
        if (cluster.brokers[i].is_fenced)
            down[down_n++] = (struct node_damage){id, id, DAMAGE_SILENT, "it is down"};
        else
            up[up_n++] = id;
    }

    struct cluster_damage asked;
    status = damage_ask(a, up, up_n, !is_broker, &asked);
    if (status) return status;
    s->nodes = arena_calloc(&a->arena, (size_t)asked.count + (size_t)down_n + 1, sizeof *s->nodes);
    if (!s->nodes) return cli_fail("too many brokers");

    bool knows_controllers = false;
    for (int32_t i = 0; i < asked.count + down_n; i++) {
        struct node_damage *node = i < asked.count ? &asked.nodes[i] : &down[i - asked.count];
        knows_controllers |= node->reply == DAMAGE_REPORTED;
        if (only < 0 ? !is_former_controller(a, node) : node->id == only) s->nodes[s->count++].now = node;
    }

    if (s->count) return 0;
    if (only < 0) return cli_fail("the cluster has no brokers");
    if (!knows_controllers)
        return cli_fail("node %d is not a broker, and no broker reports whether it is a controller; `ottla "
                        "log scrub --status` shows why",
                        only);
    return cli_fail("there is no node %d; `ottla log scrub --status` lists them", only);
}

static void start_passes(struct scrubbing *s) {
    for (struct scrubbed_node *node = s->nodes; node != s->nodes + s->count; node++) {
        if (node->now->reply != DAMAGE_REPORTED) continue;
        damage_ask_node(s->admin, node->now, true);
        node->before = node->now->answer;
        node->is_watched = node->now->reply == DAMAGE_REPORTED;
        node->heard_ms = clock_mono_ms();
    }
}

/* ---- waiting ---- */

struct round {
    double done, total; /* bytes */
    int64_t found;
    int32_t running; /* nodes */
    bool awaits_repair;
};

static struct round ask_again(struct scrubbing *s) {
    struct round round = {0};
    arena_reset(&s->round.arena);

    for (struct scrubbed_node *node = s->nodes; node != s->nodes + s->count; node++) {
        if (!node->is_watched) continue;
        damage_ask_node(&s->round, node->now, false);
        if (node->now->reply == DAMAGE_REPORTED) node->heard_ms = clock_mono_ms();
        if (clock_mono_ms() - node->heard_ms >= SILENCE_MS) {
            node->is_watched = false;
            node->now->why = admin_cstr(s->admin, kstr_of(node->now->why)); /* it outlives this round */
            continue;
        }

        struct totals work = work_of(node);
        round.done += work.done;
        round.total += work.total;
        round.found = add_saturating(round.found, work.found);
        round.running += work.running || node->now->reply != DAMAGE_REPORTED;
        for (int32_t i = 0; i < node->now->answer.ranges_n; i++)
            round.awaits_repair |= !damage_is_loss(node->now->answer.ranges[i].state);
    }
    return round;
}

static void describe_round(const struct round *round, char *line, size_t size) {
    char done[BYTES_TEXT], total[BYTES_TEXT], nodes[COUNT_TEXT], found[COUNT_TEXT];
    format_count(found, round->found, "damaged range");
    if (!round->running)
        snprintf(line, size, "%s found; waiting for repairs", found);
    else
        snprintf(line, size, "%.0f %% scrubbed, %s of %s; %s at work, %s found",
                 round->total > 0 ? 100 * round->done / round->total : 0, format_bytes(done, round->done),
                 format_bytes(total, round->total), format_count(nodes, round->running, "node"), found);
}

static void follow_passes(struct scrubbing *s) {
    struct progress progress;
    int64_t last_running_ms = clock_mono_ms(), next_line_ms = last_running_ms + SPARSE_MS;
    progress_init(&progress);

    for (int pause = FIRST_PAUSE_MS;; pause = 2 * pause < LONGEST_PAUSE_MS ? 2 * pause : LONGEST_PAUSE_MS) {
        struct round round = ask_again(s);
        int64_t now = clock_mono_ms();
        if (round.running) last_running_ms = now;
        if (!round.running && (!round.awaits_repair || now - last_running_ms >= REPAIRS_MS)) break;

        char line[256];
        describe_round(&round, line, sizeof line);
        progress_show(&progress, "%s", line);
        if (!progress.on && now >= next_line_ms) {
            fprintf(stderr, "%s\n", line);
            next_line_ms = now + SPARSE_MS;
        }
        clock_sleep_ms(pause);
    }
    progress_end(&progress);

    /* A node reports its counters before its ranges, so they may lack a repair that has just ended. */
    ask_again(s);
}

/* Nodes that have not answered are not waited for again. */
static int compare_brokers(struct scrubbing *s) {
    struct cluster_comparison *c = &s->comparison;
    c->brokers = arena_calloc(&s->admin->arena, (size_t)s->count, sizeof *c->brokers);
    if (!c->brokers) return cli_fail("too many brokers");

    for (const struct scrubbed_node *node = s->nodes; node != s->nodes + s->count; node++)
        if (node->now->via == node->now->id)
            c->brokers[c->brokers_n++] = (struct compared_broker){
                node->now->id, node->now->reply == DAMAGE_SILENT ? "it does not respond" : NULL};
    if (c->brokers_n > 1) return compare_replicas(s->admin, c);

    c->brokers_n = 0;
    return 0;
}

/* ---- the report ---- */

/* Has every directory that works finished the pass that was started? A restart ends it early. */
static bool has_finished(const struct scrubbed_node *node) {
    const struct scrub_logs_response *now = &node->now->answer, *before = &node->before;
    if (now->directories_n != before->directories_n) return false;

    for (int32_t i = 0; i < now->directories_n; i++) {
        const struct scrub_logs_response_directory *d = &now->directories[i];
        bool has_ended = d->ended_ms != before->directories[i].ended_ms || d->ended_ms >= before->now_ms;
        if (!d->offline && (d->running || !has_ended)) return false;
    }
    return true;
}

/* Why the node has not done what was asked; NULL: it has. */
static const char *failure_of(const struct scrubbing *s, const struct scrubbed_node *node) {
    switch (node->now->reply) {
    case DAMAGE_SILENT: return arena_printf(&s->admin->arena, "no answer: %s", node->now->why) ?: "no answer";
    case DAMAGE_NOT_OFFERED: return "it does not support scrubbing: it runs Apache Kafka, or an older ottla";
    case DAMAGE_DENIED:
        return s->mode == STATUS_ONLY ? "you need Describe on the cluster" : "you need Alter on the cluster";
    default: return s->mode == FOLLOW && !has_finished(node) ? "it was restarted during its pass" : NULL;
    }
}

static bool is_well(const struct scrubbing *s, const struct scrubbed_node *node) {
    const struct scrub_logs_response *answer = &node->now->answer;
    for (int32_t i = 0; i < answer->directories_n; i++)
        if (answer->directories[i].offline) return false;
    return !failure_of(s, node) && answer->ranges_n <= 0;
}

static void print_work(const struct scrubbing *s, const struct scrubbed_node *node) {
    struct totals work = work_of(node);
    char date[DATE_TEXT], bytes[BYTES_TEXT], count[COUNT_TEXT];
    if (s->mode == START_ONLY) {
        puts("a pass has started; `ottla log scrub --status` shows its progress");
        return;
    }

    if (s->mode == STATUS_ONLY) {
        if (work.running)
            printf("%.0f %% of a pass done; ", work.total > 0 ? 100 * work.done / work.total : 0);
        if (work.ended_ms > 0)
            printf("the last pass ended at %s", date_utc(work.ended_ms, date));
        else
            printf("no pass has ended yet");
        printf("; since the node's start: ");
    }
    printf("%s read, ", format_bytes(bytes, (double)work.read));
    printf("%s found", work.found ? format_count(count, work.found, "damaged range") : "no new damage");
    if (work.repaired) printf(", %s rewritten", format_bytes(bytes, (double)work.repaired));
    if (work.files)
        printf(", %s repaired (indexes, snapshots)", format_count(count, work.files, "other file"));
    putchar('\n');
}

static void print_node(const struct scrubbing *s, const struct scrubbed_node *node) {
    struct admin *a = s->admin;
    const struct scrub_logs_response *answer = &node->now->answer;
    const char *failure = failure_of(s, node);
    printf("%s: ", damage_node_name(a, node->now));
    if (failure)
        print_escaped("%s: %s\n", s->mode == STATUS_ONLY ? "unknown" : "not scrubbed", failure);
    else
        print_work(s, node);

    for (int32_t i = 0; i < answer->directories_n; i++)
        if (answer->directories[i].offline)
            print_escaped("  log directory %s is offline, and cannot be scrubbed\n"
                          "  → repair or replace the disk, and restart that node\n",
                          admin_cstr(a, answer->directories[i].path));

    /* Ranges that follow each other often have the same next step. */
    for (int32_t i = 0; i < answer->ranges_n; i++) {
        const char *step = damage_next_step(a, &answer->ranges[i]);
        print_escaped("  %s\n", damage_sentence(a, node->now, &answer->ranges[i]));
        if (i + 1 == answer->ranges_n || strcmp(step, damage_next_step(a, &answer->ranges[i + 1])) != 0)
            print_escaped("  → %s\n", step);
    }
    if (answer->ranges_left_out > 0)
        printf("  and %d more; the node's log has all\n", answer->ranges_left_out);
}

static void write_directory(struct json *j, const struct scrub_logs_response_directory *d) {
    json_open(j, '{');
    json_str(j, "path", d->path);
    json_bool(j, "offline", d->offline);
    json_bool(j, "running", d->running && !d->offline);
    json_int(j, "bytes_done", d->bytes_done);
    json_int(j, "bytes_total", d->bytes_total);
    json_int(j, "last_pass_ms", d->ended_ms);
    json_close(j, '}');
}

static void write_range(struct json *j, const struct scrub_logs_response_range *range) {
    json_open(j, '{');
    json_str(j, "topic", range->topic);
    json_int(j, "partition", range->partition);
    json_text(j, "state", damage_state_names[range->state]);
    if (range->from_offset < range->to_offset) {
        json_int(j, "first_offset", range->from_offset);
        json_int(j, "last_offset", range->to_offset - 1);
    }
    if (damage_is_loss(range->state)) json_str(j, "file", range->file);
    json_close(j, '}');
}

static void write_node(struct json *j, const struct scrubbing *s, const struct scrubbed_node *node) {
    const struct scrub_logs_response *answer = &node->now->answer;
    struct totals work = work_of(node);
    json_open(j, '{');
    json_int(j, "node", node->now->id);
    json_text(j, "error", failure_of(s, node));
    json_int(j, "bytes_read", work.read);
    json_int(j, "ranges_found", work.found);
    json_int(j, "bytes_repaired", work.repaired);
    json_int(j, "files_repaired", work.files);

    json_open_member(j, "directories", '[');
    for (int32_t i = 0; i < answer->directories_n; i++) write_directory(j, &answer->directories[i]);
    json_close(j, ']');

    json_open_member(j, "ranges", '[');
    for (int32_t i = 0; i < answer->ranges_n; i++) write_range(j, &answer->ranges[i]);
    json_close(j, ']');
    json_int(j, "ranges_left_out", answer->ranges_left_out);
    write_comparison(j, &s->comparison, node->now->id);
    json_close(j, '}');
}

static int report(const struct scrubbing *s, bool as_json) {
    if (as_json) {
        struct json j;
        json_init(&j);
        json_open(&j, '[');
        for (int32_t i = 0; i < s->count; i++) write_node(&j, s, &s->nodes[i]);
        json_close(&j, ']');
        json_print(&j);
    } else {
        for (int32_t i = 0; i < s->count; i++) print_node(s, &s->nodes[i]);
        print_comparison(s->admin, &s->comparison);
    }

    for (int32_t i = 0; i < s->count; i++)
        if (!is_well(s, &s->nodes[i])) return CLI_FAILED;
    return replicas_all_agree(&s->comparison) ? CLI_DONE : CLI_FAILED;
}

int log_scrub(struct cli *c) {
    struct admin a;
    struct scrubbing s = {.admin = &a, .mode = FOLLOW};
    int32_t only = (int32_t)cli_number(c, "node", 0, INT32_MAX, -1);
    if (cli_has(c, "status") && cli_has(c, "no-wait"))
        return cli_wrong_usage("log scrub: --status and --no-wait cannot be used together");
    if (cli_has(c, "status")) s.mode = STATUS_ONLY;
    if (cli_has(c, "no-wait")) s.mode = START_ONLY;

    int status = admin_begin(c, &a);
    if (!status) status = find_nodes(&s, only);
    if (!status) {
        s.round = a;
        arena_init(&s.round.arena, a.arena.limit);
        if (s.mode != STATUS_ONLY) start_passes(&s);
        if (s.mode == FOLLOW) follow_passes(&s);
        if (s.mode == FOLLOW && only < 0) status = compare_brokers(&s);
        if (!status) status = report(&s, c->json);
        if (s.mode == FOLLOW && only >= 0 && !c->json) puts("replicas are compared only without --node");
        arena_free(&s.round.arena);
    }
    admin_end(&a);
    return status;
}
