/* Each round reads the workers' reports, then the definitions, and brings the two in line:
 *
 * 1. A worker stops when its query is dropped, paused, changed, or has failed for good on any node.
 * 2. One that fails, crashes or hangs is started again after a pause that grows.
 * 3. A failure that will come again, such as a division by zero, is final until the query is changed.
 * 4. Before each start, and as often as logins are, the query's owner and rights are checked, and its token
 *    is renewed or replaced. A worker is started again with the new token.
 * 5. One owner's queries may have all places, but give some back when another owner needs one. That loses
 *    nothing, because a worker has no state.
 * 6. If all workers together have too much memory, the owner who has the most loses the largest.
 * 7. The deletion of its owner is final, so a new user of that name does not revive the query. A token that
 *    seems to be missing is not, because one broker may be behind or have wrong settings. If the token was
 *    removed, it never comes back.
 *
 * While the definitions cannot be read, the workers keep running. While their topic is a mirror, none
 * runs. */
#include "services/sql/continuous/run/supervisor.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/io/clock.h"
#include "base/io/net/socket.h"
#include "base/io/process/child.h"
#include "base/io/process/machine.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret.h"
#include "client/security.h"
#include "kafka/config/sql.h"
#include "services/host/share.h"
#include "services/sql/continuous/rights.h"
#include "services/sql/continuous/run/worker.h"
#include "services/sql/wire/channel.h"
#include "services/sql/wire/settings.h"
#include "services/sql/wire/setup.h"

enum {
    ROUND_MS = 250,
    IDLE_ROUND_MS = 1000, /* while the cluster has never had a query */
    CALL_MS = 2000,       /* short, since the web process waits for a round when it ends */
    SHUTDOWN_MS = 1000,
    REAP_MS = 10,
    PAUSE_MS_LEAST = 250,
    PAUSE_MS_MOST = 30000,
    CHECK_MS_LEAST = 5000, /* each check takes three requests for each query */
    CHECK_MS_MOST = 60000,
    CHECKS_IN_LIFETIME = 12, /* the least number of checks within a token's lifetime */
    SPREAD_MS = 10000,       /* until all brokers know a new token, at most */
    DOUBT_MS = 2000,         /* before a broker is believed that a user is gone: it may be behind */
    SILENCE_MS = 5000,       /* between the reports of a worker that is well, at most */
    REPORTS_AT_ONCE = 64,
};

/* One revision of a query. Times are monotonic. */
struct run {
    char id[SQL_ID_SIZE];
    int64_t revision;
    char owner[SQL_TOKEN_TEXT]; /* "": nobody logs in, so any name may have been given */
    int64_t start_at_ms, pause_ms, check_at_ms, renew_at_ms;
    struct sql_failure failure; /* the newest */
    bool has_seen_password;     /* the cluster has had a SCRAM credential of its owner */
    int64_t ownerless_ms;       /* since when the cluster lacks its owner; 0: it does not */
    bool owes_report;
    struct sql_grant grant;
    bool is_renewed; /* this process has renewed that token, so it was made for continuous queries */

    /* Its worker. */
    int pid, control;                         /* pid 0: there is none */
    int64_t started_ms, heard_ms, kill_at_ms; /* kill_at_ms: it has been told to stop */
    int64_t bytes;                            /* memory in use, as last measured */
    bool is_healthy, has_failed;
};

struct sql_supervisor {
    struct sql_server_options options;
    struct sql_settings settings;
    bool users_log_in;
    char node[SQL_NODE_SIZE];
    struct sql_login login;
    struct arena memory; /* holds the login */
    struct client_security *security;

    struct thread thread;
    atomic_bool is_stopping;
    struct mutex lock; /* only for sleeping */
    struct cond woken;

    /* The thread's. */
    struct sql_cluster cluster;
    struct sql_definitions definitions;
    VEC(struct run) runs;
    int64_t bytes; /* memory of all workers, as counted in the figures */
};

/* ---- failures ---- */

/* A missing right or topic may come, and a cluster recovers. */
static bool is_final(const char *state) {
    if (!strcmp(state, "42501") || !strcmp(state, "42P01")) return false;
    return state[0] == '2' || state[0] == '4' || !strncmp(state, "0A", 2) || !strncmp(state, "54", 2) ||
           !strncmp(state, "72", 2);
}

static void note_failure(const struct sql_supervisor *supervisor, struct run *run,
                         const struct sql_error *error) {
    run->failure = (struct sql_failure){clock_wall_ms(), is_final(error->state), *error};
    memcpy(run->failure.node, supervisor->node, sizeof run->failure.node);
    run->owes_report = true;
    run->is_healthy = false;

    run->pause_ms = run->pause_ms ? 2 * run->pause_ms : PAUSE_MS_LEAST;
    if (run->pause_ms > PAUSE_MS_MOST) run->pause_ms = PAUSE_MS_MOST;
    run->start_at_ms = clock_mono_ms() + run->pause_ms;
}

/* A reader of the definitions may have no right to the records that a message quotes. */
static void hide_records(struct sql_error *error) {
    static const char *const harmless[] = {"28000", "42501", "42P01", "42703", "53000", "53200",
                                           "53400", "54000", "55000", "57014", "57P02", "58000",
                                           "58030", "58P01", "72000", "08007", "F0000"};
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
        if (!strcmp(error->state, harmless[i])) return;

    struct sql_error shown;
    sql_fail(&shown, error->state, "the message is not shown, since it may quote a record");
    sql_add_detail(&shown, "Run the query's SELECT to see it.");
    *error = shown;
}

static void write_report(struct sql_supervisor *supervisor, struct run *run,
                         const struct sql_definition *definition) {
    const struct sql_failure *known = &definition->failure;
    struct sql_error error;
    if (known->is_final) run->owes_report = false;

    if (run->owes_report) {
        struct sql_failure failure = run->failure;
        if (*definition->body.token) hide_records(&failure.error);
        LOG_LIMITED(LOG_WARN, "sql", "the continuous query %s has failed: %s (%s)", definition->body.name,
                    failure.error.message, failure.error.state);
        run->owes_report =
            sql_definitions_report(&supervisor->definitions, definition, &failure, &error) != 0;
    } else if (run->is_healthy && known->time_ms && !known->is_final &&
               !strcmp(known->node, supervisor->node)) {
        sql_definitions_report(&supervisor->definitions, definition, NULL, &error);
    }
}

/* ---- workers ---- */

static void stop_worker(struct run *run, int64_t max_wait_ms) {
    int64_t kill_at_ms = clock_mono_ms() + max_wait_ms;
    if (!run->pid || (run->kill_at_ms && run->kill_at_ms <= kill_at_ms)) return;

    socket_send(run->control, "", 1, false);
    run->kill_at_ms = kill_at_ms;
}

static void reap_worker(const struct sql_supervisor *supervisor, struct run *run) {
    char how[CHILD_ENDING];
    child_reap(run->pid, how);
    supervisor->options.figures->processes--;
    socket_close(run->control);

    struct sql_error error;
    sql_fail(&error, "57P02", "the process of the query has ended with %s", how);
    if (!run->has_failed && !run->kill_at_ms) {
        supervisor->options.figures->restarts++;
        note_failure(supervisor, run, &error);
    }
    run->pid = 0;
    run->is_healthy = false;
}

/* The worker runs a stranger's SQL, so nothing in its report is trusted. */
static void take_report(const struct sql_supervisor *supervisor, struct run *run, struct sql_report *report) {
    run->heard_ms = clock_mono_ms();
    run->is_healthy = report->kind == SQL_REPORT_HEALTHY;
    if (run->is_healthy && run->heard_ms - run->started_ms > PAUSE_MS_MOST) run->pause_ms = 0;
    if (report->kind != SQL_REPORT_FAILED || run->kill_at_ms) return;

    struct sql_error *error = &report->error;
    error->state[sizeof error->state - 1] = error->message[sizeof error->message - 1] = 0;
    error->detail[sizeof error->detail - 1] = error->hint[0] = 0;
    note_failure(supervisor, run, error);
    run->has_failed = true;
    stop_worker(run, supervisor->settings.kill_ms);
}

static void watch_worker(const struct sql_supervisor *supervisor, struct run *run) {
    for (int i = 0; i < REPORTS_AT_ONCE; i++) {
        struct sql_report report;
        ssize_t got = socket_recv(run->control, &report, sizeof report);
        if (got == OE_AGAIN) break;
        if (got != sizeof report) {
            reap_worker(supervisor, run);
            return;
        }
        take_report(supervisor, run, &report);
    }

    int64_t now = clock_mono_ms(), limit_ms = supervisor->settings.statement_ms;
    if (run->kill_at_ms && now >= run->kill_at_ms) reap_worker(supervisor, run);
    if (run->kill_at_ms || !limit_ms || now - run->heard_ms <= limit_ms + SILENCE_MS) return;

    struct sql_error error;
    sql_fail(&error, "57014", "a step has taken longer than " CONFIG_SQL "statement.timeout.ms");
    note_failure(supervisor, run, &error);
    stop_worker(run, supervisor->settings.kill_ms);
}

/* ---- each owner's share ---- */

static bool has_place(const struct run *run) { return run->pid && !run->kill_at_ms; }

struct usage {
    int workers;
    int64_t bytes;
};

/* owner NULL: of all. */
static struct usage sum_usage(struct sql_supervisor *supervisor, const char *owner) {
    struct usage sum = {0};
    vec_each (run, &supervisor->runs) {
        if (!has_place(run) || (owner && strcmp(run->owner, owner) != 0)) continue;
        sum.workers++;
        sum.bytes += run->bytes;
    }
    return sum;
}

/* Rule 5. An owner who has no worker gets one from anybody who has several. Further ones come only from an
 * owner who has more than a share. NULL: nobody has to give way. */
static struct run *choose_yielding(struct sql_supervisor *supervisor, const char *owner) {
    struct run *newest = NULL;
    int most = 0, own = sum_usage(supervisor, owner).workers;
    vec_each (run, &supervisor->runs) {
        int theirs = has_place(run) ? sum_usage(supervisor, run->owner).workers : -1;
        if (theirs < most) continue;
        most = theirs;
        newest = run;
    }

    const struct sql_settings *settings = &supervisor->settings;
    bool is_beyond_share = most > share_of(settings->continuous_max, 0, settings->share_percent);
    return most > own + 1 && (!own || is_beyond_share) ? newest : NULL;
}

static int make_room(struct sql_supervisor *supervisor, const struct run *run, struct sql_error *error) {
    if (sum_usage(supervisor, NULL).workers < supervisor->settings.continuous_max) return 0;

    struct run *yielding = choose_yielding(supervisor, run->owner);
    sql_fail(error, "53400", "this node already runs as many queries as " CONFIG_SQL "continuous.max allows");
    if (!yielding) return OE_INVALID;

    sql_add_detail(error, "Its owner had the most of them, so it has given way to another user's query.");
    note_failure(supervisor, yielding, error);
    stop_worker(yielding, supervisor->settings.kill_ms);
    return 0;
}

static void check_memory(struct sql_supervisor *supervisor) {
    vec_each (run, &supervisor->runs) run->bytes = has_place(run) ? child_memory(run->pid) : 0;
    int64_t bytes = sum_usage(supervisor, NULL).bytes;
    supervisor->options.figures->process_bytes += bytes - supervisor->bytes;
    supervisor->bytes = bytes;
    if (bytes <= supervisor->settings.continuous_bytes) return;

    struct run *victim = NULL;
    int64_t most = 0;
    vec_each (run, &supervisor->runs) {
        int64_t owners = run->bytes ? sum_usage(supervisor, run->owner).bytes : -1;
        if (owners < most || (victim && owners == most && run->bytes <= victim->bytes)) continue;
        most = owners;
        victim = run;
    }
    ASSERT(victim);

    struct sql_error error;
    sql_fail(&error, "53200",
             "the continuous queries of this node have more than " CONFIG_SQL "memory.total.bytes");
    sql_add_detail(&error, "This one's owner had the most, and this was the largest.");
    note_failure(supervisor, victim, &error);
    stop_worker(victim, 0);
    supervisor->options.figures->restarts++;
}

/* ---- starting a worker ---- */

static bool send_setup(const struct sql_supervisor *supervisor, int fd, const char *body,
                       const struct sql_login *login) {
    char *startup = xasprintf("%s\n%s", supervisor->node, body);
    struct sql_setup setup = {.bootstrap = supervisor->options.bootstrap,
                              .settings = supervisor->options.settings,
                              .startup = kstr_of(startup)};
    startup[strlen(supervisor->node)] = 0;

    struct sql_channel channel;
    sql_channel_init(&channel, fd);
    channel.deadline_ms = clock_mono_ms() + CALL_MS;
    sql_setup_write(&setup, login, &channel.out);
    bool is_sent = strbuf_ok(&channel.out) && !sql_channel_flush(&channel);
    if (channel.out.s) explicit_bzero(channel.out.s, channel.out.cap);
    sql_channel_free(&channel);
    free(startup);
    return is_sent;
}

static int start_worker(struct sql_supervisor *supervisor, struct run *run, const char *body,
                        const struct sql_login *login, struct sql_error *error) {
    if (make_room(supervisor, run, error)) return OE_INVALID;

    int pid, data;
    const char *why;
    if (child_start(supervisor->options.worker_command, supervisor->settings.spill_dir, &pid, &data,
                    &run->control, &why))
        return sql_fail(error, "53000", "could not start a process for the query: %s", why);
    supervisor->options.figures->processes++;
    run->pid = pid;
    run->started_ms = run->heard_ms = clock_mono_ms();
    run->kill_at_ms = 0;
    run->has_failed = false;

    if (!send_setup(supervisor, data, body, login)) child_kill(pid);
    socket_close(data);
    return 0;
}

/* ---- rights ---- */

/* A worker never gets the login with which the tokens of all queries can be had. */
static int start_with_token(struct sql_supervisor *supervisor, struct run *run, const char *body,
                            const struct sql_delegation *token, struct sql_error *error) {
    struct strbuf password;
    strbuf_init(&password, 2 * SQL_HMAC_MAX);
    base64_add(&password, token->hmac, (size_t)token->hmac_len);

    const char *mechanism = supervisor->login.mechanism;
    struct sql_login login = {token->id, strncmp(mechanism, "SCRAM-", 6) ? "SCRAM-SHA-256" : mechanism,
                              password.s, .is_token = true};
    int err =
        strbuf_ok(&password) ? start_worker(supervisor, run, body, &login, error) : sql_fail_memory(error);
    wipe_strbuf(&password);
    return err;
}

/* A token can only be replaced while it lives. So a check that fails, or that the cluster does not answer,
 * must not be the last one before its end. */
static int64_t check_interval_ms(const struct sql_supervisor *supervisor, const struct sql_grant *grant) {
    int64_t ms = supervisor->settings.check_ms;
    if (ms < CHECK_MS_LEAST) ms = CHECK_MS_LEAST;
    if (ms > CHECK_MS_MOST) ms = CHECK_MS_MOST;
    if (!*grant->token || grant->expires_ms < clock_wall_ms()) return ms;

    int64_t most_ms = (grant->expires_ms - grant->issued_ms) / CHECKS_IN_LIFETIME;
    return ms < most_ms ? ms : most_ms;
}

/* Halfway to its expiry. It fails only if that has passed: until then, another try or another node may do. */
static int renew_token(struct sql_supervisor *supervisor, struct run *run, const struct sql_delegation *token,
                       struct sql_error *error) {
    int err = 0;
    if (clock_mono_ms() >= run->renew_at_ms) {
        int64_t expires_ms = 0;
        err = sql_delegation_renew(&supervisor->cluster, token, &expires_ms, error);
        if (err) LOG_LIMITED(LOG_WARN, "sql", "%s", error->message);
        run->is_renewed |= !err;

        int64_t wait_ms =
            err ? check_interval_ms(supervisor, &run->grant) : (expires_ms - clock_wall_ms()) / 2;
        run->renew_at_ms = clock_mono_ms() + (wait_ms > ROUND_MS ? wait_ms : ROUND_MS);
    }

    if (run->renew_at_ms < run->check_at_ms) run->check_at_ms = run->renew_at_ms;
    return err && !strcmp(error->state, "55000") ? err : 0;
}

/* The query continues with its present token if this fails. */
static void replace_token(struct sql_supervisor *supervisor, const struct run *run,
                          const struct sql_definition *definition) {
    struct sql_error error;
    if (run->is_renewed && sql_grant_is_due(&run->grant) &&
        sql_delegation_replace(&supervisor->definitions, definition, supervisor->login.user, &error))
        LOG_LIMITED(
            LOG_WARN, "sql",
            "the continuous query %s will stop unless %s gets it a new token, which takes CreateTokens "
            "on User:%s: %s",
            definition->body.name, supervisor->login.user, definition->body.owner, error.message);
}

static int fail_ownerless(const struct sql_definition *definition, struct sql_error *error) {
    sql_fail(error, "28000", "the owner \"%s\" was deleted", definition->body.owner);
    return sql_add_detail(error, "CREATE OR REPLACE CONTINUOUS QUERY takes it over, and keeps its position.");
}

/* An owner who logs in by other means never had a credential. The definitions of earlier releases do not say
 * how their owners have logged in, so it also counts that this process has seen one. */
static bool lacks_owner(struct sql_supervisor *supervisor, struct run *run,
                        const struct sql_definition *definition) {
    if (!definition->body.has_password && !*run->owner) return false;

    enum sql_credential found = sql_cluster_find_credential(&supervisor->cluster, definition->body.owner);
    run->has_seen_password |= found == SQL_CREDENTIAL_EXISTS;
    return found == SQL_CREDENTIAL_MISSING && (definition->body.has_password || run->has_seen_password);
}

/* 0, 28000, or OE_AGAIN: it is in doubt, and the next check is soon. */
static int check_owner(struct sql_supervisor *supervisor, struct run *run,
                       const struct sql_definition *definition, struct sql_error *error) {
    if (!lacks_owner(supervisor, run, definition)) {
        run->ownerless_ms = 0;
        return 0;
    }

    if (!run->ownerless_ms) run->ownerless_ms = clock_mono_ms();
    if (clock_mono_ms() - run->ownerless_ms >= DOUBT_MS) return fail_ownerless(definition, error);

    stop_worker(run, supervisor->settings.kill_ms);
    run->start_at_ms = run->check_at_ms = run->ownerless_ms + DOUBT_MS;
    return OE_AGAIN;
}

/* Also starts the worker if `starts`. Without a login for tokens, this process leaves the query to others. */
static int check_rights(struct sql_supervisor *supervisor, struct run *run,
                        const struct sql_definition *definition, bool starts, struct sql_error *error) {
    run->check_at_ms = clock_mono_ms() + check_interval_ms(supervisor, &run->grant);

    int err = check_owner(supervisor, run, definition, error);
    if (err) return err == OE_AGAIN ? 0 : err;

    bool has_authorizer;
    if (sql_cluster_has_authorizer(&supervisor->cluster, &has_authorizer, error)) return OE_INVALID;
    if (!has_authorizer)
        return starts ? start_worker(supervisor, run, definition->body_text, &supervisor->login, error) : 0;

    if (!supervisor->login.user || !supervisor->security || !supervisor->security->mechanism) {
        LOG_LIMITED(LOG_WARN, "sql",
                    "this process runs no continuous queries: the cluster has an authorizer, so it needs "
                    "SASL and " CONFIG_SQL "continuous.username");
        stop_worker(run, supervisor->settings.kill_ms);
        run->start_at_ms = run->check_at_ms;
        return 0;
    }

    struct sql_delegation token;
    err = sql_delegation_find(&supervisor->cluster, definition, &run->grant, &token, error);
    bool is_missing = err && !strcmp(error->state, "55000");
    if (is_missing && llabs(clock_wall_ms() - run->grant.issued_ms) < SPREAD_MS) {
        run->start_at_ms = run->check_at_ms = clock_mono_ms() + ROUND_MS;
        return 0;
    }

    if (!err) err = renew_token(supervisor, run, &token, error);
    if (!err) replace_token(supervisor, run, definition);
    if (!err && starts) err = start_with_token(supervisor, run, definition->body_text, &token, error);
    sql_delegation_wipe(&token);
    return err;
}

/* ---- rounds ---- */

static struct run *find_run(struct sql_supervisor *supervisor, const struct sql_definition *definition) {
    vec_each (run, &supervisor->runs) {
        if (run->revision == definition->revision && !strcmp(run->id, definition->body.id)) return run;
    }

    struct run run = {.revision = definition->revision};
    memcpy(run.id, definition->body.id, sizeof run.id);
    if (supervisor->users_log_in || *definition->body.token)
        snprintf(run.owner, sizeof run.owner, "%s", definition->body.owner);
    vec_push(&supervisor->runs, run);
    return &supervisor->runs.at[supervisor->runs.n - 1];
}

static void follow_grant(const struct sql_supervisor *supervisor, struct run *run,
                         const struct sql_definition *definition) {
    bool is_same = !strcmp(definition->grant.token, run->grant.token);
    run->grant = definition->grant;
    if (is_same) return;

    stop_worker(run, supervisor->settings.kill_ms);
    run->is_renewed = false;
    run->check_at_ms = run->renew_at_ms = 0;
}

static void follow_definition(struct sql_supervisor *supervisor, const struct sql_definition *definition) {
    struct run *run = find_run(supervisor, definition);
    follow_grant(supervisor, run, definition);

    bool is_wanted = !definition->is_paused && !definition->failure.is_final && !run->failure.is_final;
    if (!is_wanted) stop_worker(run, supervisor->settings.kill_ms);

    /* A running worker continues through a check that the cluster does not answer. */
    struct sql_error error;
    bool starts = is_wanted && !run->pid && clock_mono_ms() >= run->start_at_ms;
    if ((starts || clock_mono_ms() >= run->check_at_ms) &&
        check_rights(supervisor, run, definition, starts, &error)) {
        bool is_refused = !strcmp(error.state, "28000") || !strcmp(error.state, "55000");
        if (is_refused) stop_worker(run, supervisor->settings.kill_ms);
        if (is_wanted && (starts || is_refused)) note_failure(supervisor, run, &error);
    }
    write_report(supervisor, run, definition);
}

static void retire_runs(struct sql_supervisor *supervisor) {
    for (int i = supervisor->runs.n; i--;) {
        struct run *run = &supervisor->runs.at[i];
        const struct sql_definition *definition = sql_definitions_by_id(&supervisor->definitions, run->id);
        if (definition && definition->revision == run->revision && !supervisor->definitions.is_mirror)
            continue;

        stop_worker(run, supervisor->settings.kill_ms);
        if (!run->pid) vec_swap_remove(&supervisor->runs, i);
    }
}

/* Returns how many there are. */
static int watch_workers(struct sql_supervisor *supervisor) {
    int n = 0;
    vec_each (run, &supervisor->runs) {
        if (run->pid) watch_worker(supervisor, run);
        n += run->pid != 0;
    }
    return n;
}

static void run_round(struct sql_supervisor *supervisor) {
    watch_workers(supervisor);
    check_memory(supervisor);

    struct sql_error error;
    bool was_mirror = supervisor->definitions.is_mirror;
    if (sql_definitions_read(&supervisor->definitions, &error)) {
        bool is_of_interest =
            !supervisor->is_stopping && (supervisor->definitions.has_topic || supervisor->login.user);
        if (is_of_interest)
            LOG_LIMITED(LOG_WARN, "sql", "cannot read the continuous queries: %s", error.message);
        return;
    }

    retire_runs(supervisor);
    if (supervisor->definitions.is_mirror && !was_mirror)
        LOG_INFO("sql",
                 "no continuous query runs while the topic " SQL_QUERIES_TOPIC " is a mirror, or read-only");
    if (supervisor->definitions.is_mirror) return;

    for (int i = 0; i < supervisor->definitions.all.n && !supervisor->is_stopping; i++)
        follow_definition(supervisor, supervisor->definitions.all.at[i]);
}

static void *supervise(void *arg) {
    struct sql_supervisor *supervisor = arg;

    while (!supervisor->is_stopping) {
        run_round(supervisor);
        int64_t ms = supervisor->definitions.has_topic ? ROUND_MS : IDLE_ROUND_MS;
        mutex_lock(&supervisor->lock);
        if (!supervisor->is_stopping)
            cond_wait_until(&supervisor->woken, &supervisor->lock, clock_mono_ns() + ms * 1000000);
        mutex_unlock(&supervisor->lock);
    }

    /* They leave their groups, so that other nodes take over at once. */
    vec_each (run, &supervisor->runs) stop_worker(run, SHUTDOWN_MS);
    while (watch_workers(supervisor)) clock_sleep_ms(REAP_MS);
    return NULL;
}

/* ---- opening and closing ---- */

/* By way of a setup, so that it logs in just as a worker with this login would. */
static int read_login(struct sql_supervisor *supervisor, const struct web_cluster *cluster,
                      struct strbuf *error) {
    const struct sql_settings *settings = &supervisor->settings;
    const char *mechanism = cluster->get(cluster->from, "sasl.mechanism");
    supervisor->login.mechanism = mechanism ? mechanism : "SCRAM-SHA-512";
    if (settings->continuous_user) {
        supervisor->login.user = settings->continuous_user;
        supervisor->login.secret =
            (char *)(settings->continuous_password ? settings->continuous_password : "");
    }

    struct strbuf message;
    struct sql_setup setup = {
        .bootstrap = cluster->bootstrap, .settings = supervisor->options.settings, .startup = KSTR("")};
    strbuf_init(&message, SQL_SETUP_MAX);
    sql_setup_write(&setup, &supervisor->login, &message);
    int err = !strbuf_ok(&message) || sql_setup_parse((struct kstr){message.s + SQL_HEADER_BYTES,
                                                                    (int32_t)message.len - SQL_HEADER_BYTES},
                                                      &supervisor->memory, &setup);
    strbuf_free(&message);
    if (!err)
        return client_security_read(&supervisor->security, sql_setup_get, &setup, cluster->outside, error);

    strbuf_adds(error, "the settings of SQL are too long");
    return OE_LIMIT;
}

static void name_node(struct sql_supervisor *supervisor, const char *address) {
    char host[MACHINE_NAME];
    machine_name(host);
    const char *port = address ? strrchr(address, ':') : "";
    snprintf(supervisor->node, sizeof supervisor->node, "%s%.*s", host, (int)strcspn(port, "/"), port);
}

static void free_supervisor(struct sql_supervisor *supervisor) {
    client_security_free(supervisor->security);
    arena_free(&supervisor->memory);
    cond_destroy(&supervisor->woken);
    mutex_destroy(&supervisor->lock);
    free(supervisor);
}

static int start_thread(struct sql_supervisor *supervisor, struct strbuf *error) {
    sql_cluster_init(&supervisor->cluster,
                     &(struct client_options){.bootstrap = supervisor->options.bootstrap,
                                              .client_id = "ottla-sql-queries",
                                              .timeout_ms = CALL_MS,
                                              .security = supervisor->security});
    supervisor->cluster.is_cancelled = &supervisor->is_stopping;
    supervisor->definitions.cluster = &supervisor->cluster;
    if (!thread_start(&supervisor->thread, "sql-queries", 0, supervise, supervisor)) return 0;

    sql_cluster_free(&supervisor->cluster);
    strbuf_adds(error, "cannot start a thread for continuous queries");
    return OE_LIMIT;
}

int sql_supervisor_open(const struct sql_server_options *options, const struct web_cluster *cluster,
                        bool users_log_in, const char *address, struct sql_supervisor **out,
                        struct strbuf *error) {
    struct sql_supervisor *supervisor = xcalloc(1, sizeof *supervisor);
    supervisor->options = *options;
    supervisor->users_log_in = users_log_in;
    arena_init(&supervisor->memory, SIZE_MAX); /* a setup is bounded */
    mutex_init(&supervisor->lock);
    cond_init(&supervisor->woken);
    name_node(supervisor, address);

    int err = sql_settings_read(&supervisor->settings, &options->settings, machine_memory(), machine_cores(),
                                error);
    bool takes_part = !err && supervisor->settings.continuous_max &&
                      (!users_log_in || supervisor->settings.continuous_user);
    if (takes_part) err = read_login(supervisor, cluster, error) ?: start_thread(supervisor, error);

    *out = takes_part && !err ? supervisor : NULL;
    if (!*out) free_supervisor(supervisor);
    return err;
}

void sql_supervisor_stop(struct sql_supervisor *supervisor) {
    if (!supervisor) return;

    mutex_lock(&supervisor->lock);
    supervisor->is_stopping = true;
    cond_signal(&supervisor->woken);
    mutex_unlock(&supervisor->lock);
}

void sql_supervisor_close(struct sql_supervisor *supervisor) {
    if (!supervisor) return;

    sql_supervisor_stop(supervisor);
    thread_join(&supervisor->thread);
    vec_free(&supervisor->runs);
    sql_definitions_free(&supervisor->definitions);
    sql_cluster_free(&supervisor->cluster);
    free_supervisor(supervisor);
}
