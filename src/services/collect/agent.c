/* The agent's loop:
 *
 *   read the inputs -> write their state under the next tag -> commit the records with that tag
 *
 * Whenever it is not known what has been committed, at the start and after any failure, the agent fences its
 * earlier self and asks the cluster for the tag:
 *
 *   at the start                     the inputs resume from the state with that tag
 *   the tag that was written last    the commit has succeeded, and only its answer was lost
 *   the tag before it, or none       the same batch is sent again
 *   any other                        a second agent runs on a copy of the folder: this one ends
 *
 * Nothing is read while a batch waits, so the files are the buffer. */
#include "services/collect/agent.h"

#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/process/supervisor.h"
#include "base/io/readable.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/collect/delivery.h"
#include "services/collect/exporter.h"
#include "services/collect/syslog/syslog.h"

enum {
    LINGER_MS = 200, /* between two commits, unless the batch is full */
    NAP_MS = 20,     /* between two reads: a busy writer causes an event with each line */
    /* The cluster forgets a group's offsets, and a transactional id, after some days without a commit. */
    KEEP_ALIVE_MS = 3600 * 1000,
    PAUSE_FIRST_MS = 50,
    PAUSE_LAST_MS = 1000,
    /* A failure is reported only if it lasts this long: a new topic has no leader at first. */
    GRACE_MS = 1000,
    RETELL_MS = 60000,
    STATUS_MS = 500,
    STATUS_MS_PER_ROW = 2,
    SENTENCE_MAX = 8 << 10,
    STATUS_MAX = 1 << 30,
};

struct agent {
    const struct agent_options *options;
    struct strbuf *error;
    struct agent_store *store;
    struct delivery delivery;
    struct collect_input *inputs[AGENT_INPUTS_MAX];
    int inputs_n;
    int first_input; /* they take turns at filling the batch */

    struct agent_batch batch;
    int64_t unrepeatable; /* records in it from inputs without a state */
    bool has_connected, is_stopping;
    char *receiving_path;                 /* NULL until the folder is locked */
    int64_t commit_due_ms, keep_alive_ms; /* monotonic */

    /* while something fails */
    struct strbuf why;
    int64_t failing_since_ms, logged_ms; /* monotonic; 0: nothing fails, or it has not been reported */
    int pause_ms;

    struct agent_status status;
    struct exporter *exporter;
    int64_t status_due_ms; /* monotonic */
    uint64_t status_hash;  /* hash of the status file's text, to skip writes that change nothing */
};

/* ---- the status ---- */

static void write_status_file(struct agent *a) {
    struct strbuf text;
    strbuf_init(&text, STATUS_MAX);
    status_to_json(&a->status, &text);

    uint64_t hash = hash_bytes(text.s, text.len, 0);
    if (strbuf_ok(&text) && hash != a->status_hash) {
        char *path = xasprintf("%s/" STORE_STATUS_FILE, a->options->state_folder);
        (void)fs_replace(fs_real(), path, text.s, text.len); /* it logs why not, and is only for people */
        a->status_hash = hash;
        free(path);
    }
    strbuf_free(&text);
}

static void publish_status(struct agent *a) {
    a->status.problem = a->logged_ms ? strbuf_str(&a->why) : NULL;
    a->status.waiting = a->batch.entries.n;
    status_gather(&a->status, a->inputs, a->inputs_n);
    a->status_due_ms = clock_mono_ms() + STATUS_MS + (int64_t)STATUS_MS_PER_ROW * a->status.rows.n;

    write_status_file(a);
    if (a->exporter) exporter_update(a->exporter, &a->status);
    if (a->options->on_status) a->options->on_status(a->options->context, &a->status);
}

/* ---- failures ---- */

static void refresh_inputs(struct agent *a) {
    for (int i = 0; i < a->inputs_n; i++)
        if (a->inputs[i]->refresh) a->inputs[i]->refresh(a->inputs[i]);
}

static bool is_stopped_within(struct agent *a, int64_t ms) {
    if (!a->is_stopping) a->is_stopping = readable_wait(&a->options->stop_fd, 1, ms) == 0;
    return a->is_stopping;
}

/* After an attempt has failed with a->why. 0: try again. OE_CLOSED: the agent was told to stop. Any other
 * error ends it too, and is explained. */
static int pause_after(struct agent *a, int err) {
    int64_t now_ms = clock_mono_ms();
    if (!a->failing_since_ms) a->failing_since_ms = now_ms;
    int64_t failing_ms = now_ms - a->failing_since_ms;

    /* A login that has worked before is more likely to be fixed than the agent's settings. */
    bool is_hopeless = err == OE_MALFORMED || err == OE_CORRUPT || (err == OE_INVALID && !a->has_connected);
    if (is_hopeless || (a->options->is_once && failing_ms >= a->options->give_up_ms)) {
        strbuf_adds(a->error, strbuf_str(&a->why));
        return err;
    }

    if (failing_ms >= GRACE_MS && (!a->logged_ms || now_ms - a->logged_ms >= RETELL_MS)) {
        LOG_WARN("collect", "waiting: %s", strbuf_str(&a->why));
        a->logged_ms = now_ms;
    }
    refresh_inputs(a);
    if (now_ms >= a->status_due_ms) publish_status(a);

    a->pause_ms = a->pause_ms ? a->pause_ms * 2 : PAUSE_FIRST_MS;
    if (a->pause_ms > PAUSE_LAST_MS) a->pause_ms = PAUSE_LAST_MS;
    return is_stopped_within(a, a->pause_ms) ? OE_CLOSED : 0;
}

/* Calls `attempt` until it succeeds. Returns as pause_after does. */
static int persist(struct agent *a, int (*attempt)(struct agent *a)) {
    for (;;) {
        strbuf_reset(&a->why);
        int err = attempt(a);
        if (!err) break;

        err = pause_after(a, err);
        if (err) return err;
    }

    if (a->logged_ms) LOG_INFO("collect", "sending again");
    a->failing_since_ms = a->logged_ms = a->pause_ms = 0;
    return 0;
}

/* ---- commits ---- */

static int try_write_state(struct agent *a) { return agent_store_write(a->store, &a->why); }

static int connect_cluster(struct agent *a, struct state_tag *committed) {
    int err = delivery_connect(&a->delivery, &a->batch, committed, &a->why);
    if (err) return err;

    a->has_connected = true;
    a->batch.sink.value_max = delivery_value_max(&a->delivery, a->options->host);
    return 0;
}

static int try_commit(struct agent *a) {
    const struct state_tag *written = agent_store_written_tag(a->store);

    if (!a->delivery.producer) {
        struct state_tag committed;
        int err = connect_cluster(a, &committed);
        if (err || state_tag_equal(&committed, written)) return err;

        const struct state_tag *before = agent_store_committed_tag(a->store);
        if (committed.number >= before->number && !state_tag_equal(&committed, before)) {
            strbuf_addf(&a->why,
                        "another agent commits as %s: it runs on a copy of %s, or this one does. Remove the "
                        "copy, so that its agent starts over",
                        agent_store_id(a->store), a->options->state_folder);
            return OE_CORRUPT;
        }
        if (committed.number >= 0 && committed.number < before->number)
            LOG_WARN("collect", STORE_LOST_COMMITS);
    }
    return delivery_commit(&a->delivery, &a->batch, written, &a->why);
}

/* Commits the batch and the inputs' state, if there is anything new. */
static int commit(struct agent *a) {
    bool has_changed = agent_store_save(a->store, a->inputs, a->inputs_n);
    int err = 0;

    if (has_changed || a->batch.entries.n > 0 || clock_mono_ms() >= a->keep_alive_ms) {
        err = persist(a, try_write_state);
        if (!err) err = persist(a, try_commit);
        if (err) return err;

        agent_store_confirm(a->store);
        for (int i = 0; i < a->inputs_n; i++)
            if (a->inputs[i]->committed) a->inputs[i]->committed(a->inputs[i]);
        a->status.sent += a->batch.entries.n;
        a->unrepeatable = 0;
        agent_batch_clear(&a->batch);
        a->first_input = (a->first_input + 1) % a->inputs_n;
        a->keep_alive_ms = clock_mono_ms() + KEEP_ALIVE_MS;
    }

    a->commit_due_ms = clock_mono_ms() + LINGER_MS;
    return 0;
}

/* ---- the loop ---- */

static int read_inputs(struct agent *a) {
    a->batch.now_ms = clock_wall_ms();
    a->batch.wire_enough = a->delivery.pace;

    for (int i = 0; i < a->inputs_n && !a->batch.sink.is_full; i++) {
        struct collect_input *input = a->inputs[(a->first_input + i) % a->inputs_n];
        int before = a->batch.entries.n;

        int err = input->read(input, &a->batch.sink, a->error);
        if (!input->save) a->unrepeatable += a->batch.entries.n - before;
        if (err) return err == OE_CLOSED ? OE_IO : err;
    }

    if (strbuf_ok(&a->batch.bytes)) return 0;
    strbuf_adds(a->error, "there is not enough memory for a batch");
    return OE_NOMEM;
}

static bool is_any_input_busy(const struct agent *a) {
    for (int i = 0; i < a->inputs_n; i++)
        if (a->inputs[i]->is_busy) return true;
    return false;
}

/* Sleeps until an input may have news, or until that time. */
static void wait_for_news(struct agent *a, int64_t until_ms) {
    int fds[AGENT_INPUTS_MAX + 1] = {a->options->stop_fd};
    if (is_stopped_within(a, NAP_MS)) return;

    for (int i = 0; i < a->inputs_n; i++) {
        fds[i + 1] = a->inputs[i]->wake_fd;
        if (a->inputs[i]->due_ms < until_ms) until_ms = a->inputs[i]->due_ms;
    }
    int64_t now_ms = clock_mono_ms();
    a->is_stopping = readable_wait(fds, a->inputs_n + 1, until_ms > now_ms ? until_ms - now_ms : 0) == 0;
}

/* What is in memory only is worth more batches at a stop; files can wait for the next start. */
static int read_what_cannot_wait(struct agent *a) {
    for (int i = 0; i < a->inputs_n; i++) {
        struct collect_input *input = a->inputs[i];
        while (input->finish && !input->finish(input)) {
            if (input->due_ms) readable_wait(&input->wake_fd, 1, NAP_MS);
            int err = input->read(input, &a->batch.sink, a->error);
            a->unrepeatable = a->batch.entries.n;

            if (!err && a->batch.sink.is_full) err = commit(a);
            if (err) return err;
        }
    }
    return a->batch.entries.n > 0 ? commit(a) : 0;
}

/* After a stop while the cluster is unreachable. */
static void count_what_cannot_wait(struct agent *a) {
    for (int i = 0; i < a->inputs_n; i++) {
        struct collect_input *input = a->inputs[i];
        while (input->finish && !input->finish(input)) {
            if (input->due_ms) readable_wait(&input->wake_fd, 1, NAP_MS);
            agent_batch_clear(&a->batch);
            if (input->read(input, &a->batch.sink, a->error)) break;
            a->unrepeatable += a->batch.entries.n;
        }
    }
}

static int run_loop(struct agent *a) {
    for (;;) {
        bool is_last = is_stopped_within(a, 0);
        int err = read_inputs(a);
        if (err) return err;

        bool is_full = a->batch.sink.is_full;
        is_last |= a->options->is_once && !is_full && !is_any_input_busy(a);
        bool commits = is_full || is_last || clock_mono_ms() >= a->commit_due_ms;
        if (commits) err = commit(a);
        if (err || is_last) return err ? err : read_what_cannot_wait(a);

        /* What is put off here has a time at which the loop comes round again. */
        int64_t until_ms = commits ? a->keep_alive_ms : a->commit_due_ms;
        if (clock_mono_ms() >= a->status_due_ms)
            publish_status(a);
        else if (a->status_due_ms < until_ms)
            until_ms = a->status_due_ms;
        if (!is_full) wait_for_news(a, until_ms);
    }
}

/* ---- the start and the end ---- */

static int open_input(struct agent *a, int index, struct collect_input **input, struct strbuf *error) {
    const struct agent_opener *opener = &a->options->openers[index];
    int err = opener->open(opener->argument, agent_store_state_of(a->store, opener->name), input, error);
    return err == OE_CLOSED ? OE_IO : err;
}

static int reopen_inputs(struct agent *a) {
    for (int i = 0; i < a->inputs_n; i++) {
        struct collect_input *input;
        if (!a->inputs[i]->save) continue;
        if (open_input(a, i, &input, &a->why)) return OE_CORRUPT;

        a->inputs[i]->close(a->inputs[i]);
        a->inputs[i] = input;
    }
    return 0;
}

static int try_first_connect(struct agent *a) {
    struct state_tag committed;
    int err = connect_cluster(a, &committed);
    if (err || agent_store_committed_tag(a->store)->number >= 0) return err;

    int is_other = agent_store_choose(a->store, &committed, &a->why);
    if (is_other < 0) return OE_CORRUPT;
    return is_other ? reopen_inputs(a) : 0;
}

/* No sender repeats a syslog message, so a file tells the next start that this run did not end in order. */
static void mark_receiving(struct agent *a) {
    const struct agent_options *o = a->options;
    a->receiving_path = xasprintf("%s/" STORE_RECEIVING_FILE, o->state_folder);

    bool was_marked = !fs_stat(fs_real(), a->receiving_path, &(struct fs_stat){0});
    if (was_marked)
        LOG_WARN("collect", "the last run was killed or has failed, so the syslog messages that it had "
                            "received and not yet committed may be lost. Senders do not repeat them");

    bool receives = false;
    for (int i = 0; i < o->openers_n; i++) receives |= !strcmp(o->openers[i].name, SYSLOG_INPUT_NAME);
    if (was_marked && !receives) (void)fs_unlink(fs_real(), a->receiving_path);
    if (!was_marked && receives && fs_write_atomic(fs_real(), a->receiving_path, "", 0))
        LOG_WARN("collect", "cannot write %s, so the next start will not report lost syslog messages",
                 a->receiving_path);
}

/* err: of the start or the loop. After a stop, conclude() reports what is lost. */
static void unmark_receiving(struct agent *a, int err) {
    bool has_failed_while_running = err && err != OE_CLOSED && a->status_due_ms;
    if (a->receiving_path && !has_failed_while_running) (void)fs_unlink(fs_real(), a->receiving_path);
    free(a->receiving_path);
}

/* The inputs are opened before the cluster is asked, so that their errors show at once. */
static int start(struct agent *a) {
    const struct agent_options *o = a->options;
    int err = agent_store_open(o->state_folder, o->topic, o->host, &a->store, a->error);
    if (err) return err;

    mark_receiving(a);
    delivery_init(&a->delivery, o->client, o->request_timeout_ms, o->topic, o->offsets_topic,
                  agent_store_id(a->store), o->stop_fd);
    status_init(&a->status, o->topic, agent_store_id(a->store));
    for (; a->inputs_n < o->openers_n; a->inputs_n++) {
        err = open_input(a, a->inputs_n, &a->inputs[a->inputs_n], a->error);
        if (err) return err;
    }
    if (o->metrics_address && !(a->exporter = exporter_start(o->metrics_address, a->error))) return OE_IO;

    /* The first state says which files there were at the first start, even if the cluster is unreachable. */
    refresh_inputs(a);
    if (agent_store_is_new(a->store)) {
        LOG_INFO("collect", "%s has no state yet, so everything is read from its beginning", o->state_folder);
        agent_store_save(a->store, a->inputs, a->inputs_n);
        err = agent_store_write(a->store, a->error);
        if (err) return err;
    }

    publish_status(a);
    supervisor_tell("READY=1");
    a->keep_alive_ms = clock_mono_ms() + KEEP_ALIVE_MS;
    return persist(a, try_first_connect);
}

/* err: of the start or the loop. Returns the agent's result. */
static int conclude(struct agent *a, int err) {
    if (err == OE_CLOSED) count_what_cannot_wait(a);
    if (err == OE_CLOSED && a->unrepeatable > 0) {
        strbuf_addf(a->error, "%lld records that cannot be read again may be lost: %s",
                    (long long)a->unrepeatable, strbuf_str(&a->why));
        return OE_IO;
    }
    if (a->options->is_once && a->is_stopping && (!err || err == OE_CLOSED)) {
        strbuf_adds(a->error, "stopped before the end; the next run continues from here");
        return OE_CLOSED;
    }
    if (err || !a->options->is_once) return err == OE_CLOSED ? 0 : err;

    vec_each (row, &a->status.rows) {
        if (!row->progress.problem) continue;
        strbuf_addf(a->error, "not everything was sent: %s", row->progress.problem);
        return OE_IO;
    }
    return 0;
}

int agent_run(const struct agent_options *options, struct strbuf *error) {
    struct agent a = {.options = options, .error = error};
    ASSERT(options->openers_n > 0 && options->openers_n <= AGENT_INPUTS_MAX);
    agent_batch_init(&a.batch, options->host);
    strbuf_init(&a.why, SENTENCE_MAX);

    int err = start(&a);
    if (!err) err = run_loop(&a);
    supervisor_tell("STOPPING=1");
    if (a.status_due_ms) publish_status(&a);
    int result = conclude(&a, err);
    unmark_receiving(&a, err);

    exporter_stop(a.exporter);
    for (int i = 0; i < a.inputs_n; i++) a.inputs[i]->close(a.inputs[i]);
    status_free(&a.status);
    delivery_free(&a.delivery);
    agent_store_close(a.store);
    agent_batch_free(&a.batch);
    strbuf_free(&a.why);
    return result;
}
