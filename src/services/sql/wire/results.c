#include "services/sql/wire/results.h"

#include "base/container_of.h"
#include "kafka/config/sql.h"
#include "services/sql/wire/reply.h"

/* How long a statement keeps its place while it waits for its client. */
enum {
    MAX_WAIT_MS = 200,     /* to read */
    COPY_MAX_WAIT_MS = 20, /* to send the next message */
};

static struct sql_results *results_of(struct sql_receiver *receiver) {
    return container_of(receiver, struct sql_results, receiver);
}

static struct strbuf *output_of(struct sql_receiver *receiver) { return &results_of(receiver)->channel->out; }

static int fail_connection(struct sql_results *results, struct sql_error *error) {
    results->has_lost_client = true;
    return sql_fail(error, "08006", "connection to client lost");
}

int sql_results_fail_stalled(struct sql_results *results, struct sql_error *error) {
    results->has_lost_client = true;
    sql_fail(error, "08006", "terminating connection because the client has stopped sending");
    return sql_add_detail(error,
                          "It has been silent within a message or a COPY for " CONFIG_SQL "send.timeout.ms.");
}

static int flush_results(struct sql_results *results, struct sql_error *error) {
    int err = sql_channel_flush_within(results->channel, MAX_WAIT_MS);
    if (err != OE_TIMEOUT)
        return err ? fail_connection(results, error) : sql_control_check(results->control, error);

    sql_control_pause(results->control);
    if (sql_channel_flush(results->channel)) return fail_connection(results, error);
    return sql_control_resume(results->control, error);
}

/* After a message that began at `start`. One that did not fit is taken back, so that an error can follow. */
static int finish_message(struct sql_results *results, size_t start, struct sql_error *error) {
    struct strbuf *out = &results->channel->out;
    if (!strbuf_ok(out)) {
        out->len = start;
        out->failed = false;
        sql_fail_memory(error);
        return sql_add_detail(error, "A row of the result is too large.");
    }

    return out->len < SQL_FLUSH_BYTES ? 0 : flush_results(results, error);
}

/* ---- results ---- */

static int describe_rows(struct sql_receiver *receiver, const struct sql_description *rows,
                         struct sql_error *error) {
    size_t start = output_of(receiver)->len;
    if (rows->columns_n >= 0) sql_reply_description(output_of(receiver), rows);
    return finish_message(results_of(receiver), start, error);
}

static int send_row(struct sql_receiver *receiver, const struct sql_description *rows,
                    const struct sql_value *values, const struct sql_context *context,
                    struct sql_error *error) {
    size_t start = output_of(receiver)->len;
    sql_reply_row(output_of(receiver), rows, values, context);
    return finish_message(results_of(receiver), start, error);
}

static void complete_statement(struct sql_receiver *receiver, const char *tag) {
    struct strbuf *out = output_of(receiver);
    if (tag)
        sql_reply_bytes(out, SQL_REPLY_COMMAND_COMPLETE, (struct kstr){tag, (int32_t)strlen(tag) + 1});
    else
        sql_reply_empty(out, SQL_REPLY_EMPTY_QUERY);
}

/* A notice may be about a wait that follows, so it leaves at once. If that fails, the session learns it
 * by its own cancel or time limit. */
static void send_notice(struct sql_receiver *receiver, const char *severity, const struct sql_error *notice) {
    struct sql_results *results = results_of(receiver);
    sql_reply_error(&results->channel->out, severity, notice, results->text);

    struct sql_error ignored;
    flush_results(results, &ignored);
}

static void report_setting(struct sql_receiver *receiver, const char *name, const char *value) {
    sql_reply_parameter_status(output_of(receiver), name, value);
    if (!strcmp(name, "application_name")) sql_control_tell_application(results_of(receiver)->control, value);
}

/* ---- COPY ---- */

static int begin_copy(struct sql_receiver *receiver, bool to_client, enum sql_format format, int columns_n,
                      struct sql_error *error) {
    struct sql_results *results = results_of(receiver);
    sql_reply_copy(&results->channel->out, to_client, format, columns_n);
    return to_client ? 0 : flush_results(results, error);
}

static int write_copy(struct sql_receiver *receiver, struct kstr data, struct sql_error *error) {
    size_t start = output_of(receiver)->len;
    sql_reply_bytes(output_of(receiver), SQL_REPLY_COPY_DATA, data);
    return finish_message(results_of(receiver), start, error);
}

static void end_copy(struct sql_receiver *receiver) {
    sql_reply_empty(output_of(receiver), SQL_REPLY_COPY_DONE);
}

static int fail_copy(struct kstr body, struct sql_error *error) {
    struct arena arena;
    struct sql_message message;
    arena_init(&arena, SIZE_MAX); /* the body is bounded */
    if (!sql_message_parse(SQL_MESSAGE_COPY_FAIL, body, &arena, &message, error))
        sql_fail(error, "57014", "COPY from stdin failed: %s", message.text);
    arena_free(&arena);
    return OE_INVALID;
}

static int read_copy(struct sql_receiver *receiver, struct kstr *data, struct sql_error *error) {
    struct sql_results *results = results_of(receiver);

    for (;;) {
        char kind = 0;
        bool pauses = !sql_channel_await(results->channel, SQL_MESSAGE_MAX, COPY_MAX_WAIT_MS);
        if (pauses) sql_control_pause(results->control);

        results->channel->expects_message = true;
        int err = sql_channel_receive(results->channel, SQL_MESSAGE_MAX, &kind, data);
        if (err == OE_TIMEOUT) return sql_results_fail_stalled(results, error);
        if (err && err != OE_LIMIT) return fail_connection(results, error);
        if (pauses && sql_control_resume(results->control, error)) return OE_INVALID;
        if (sql_control_check(results->control, error)) return OE_INVALID;
        if (err) return sql_message_fail_length(error);

        switch (kind) {
        case SQL_MESSAGE_COPY_DATA:
            if (data->len) return 0;
            break;
        case SQL_MESSAGE_COPY_DONE: *data = KSTR_NULL; return 0;
        case SQL_MESSAGE_COPY_FAIL: return fail_copy(*data, error);
        case SQL_MESSAGE_FLUSH:
        case SQL_MESSAGE_SYNC: break; /* drivers send these behind Execute, before they know of the COPY */
        default:
            results->has_lost_client = true;
            return sql_fail(error, "08P01", "unexpected message type 0x%02X during COPY from stdin",
                            (unsigned char)kind);
        }
    }
}

/* ---- taking turns ---- */

void sql_results_tell_outcome(struct sql_results *results) {
    if (!results->owes_outcome) return;
    results->owes_outcome = false;
    sql_channel_flush_within(results->channel, MAX_WAIT_MS); /* the next flush reports a failure */
    sql_control_end_commit(results->control);
}

/* Before all that reads or writes the cluster. */
static int prepare_access(struct sql_results *results, struct sql_error *error) {
    sql_results_tell_outcome(results);
    if (!sql_login_check(&results->login, error)) return 0;

    results->has_lost_client = true;
    return OE_INVALID;
}

static int begin_commit(struct sql_receiver *receiver, struct sql_error *error) {
    struct sql_results *results = results_of(receiver);
    if (prepare_access(results, error) || sql_control_begin_commit(results->control, error))
        return OE_INVALID;

    results->owes_outcome = true;
    return 0;
}

static int admit_statement(struct sql_receiver *receiver, const char *text, int64_t timeout_ms,
                           struct sql_error *error) {
    if (prepare_access(results_of(receiver), error)) return OE_INVALID;
    return sql_control_admit(results_of(receiver)->control, text, timeout_ms, error);
}

static void leave_statement(struct sql_receiver *receiver) {
    sql_control_leave(results_of(receiver)->control);
}

static int flush_rows(struct sql_receiver *receiver, struct sql_error *error) {
    return flush_results(results_of(receiver), error);
}

void sql_results_init(struct sql_results *results, struct sql_channel *channel) {
    *results = (struct sql_results){.receiver = {.describe = describe_rows,
                                                 .row = send_row,
                                                 .complete = complete_statement,
                                                 .notice = send_notice,
                                                 .setting = report_setting,
                                                 .copy_begin = begin_copy,
                                                 .copy_write = write_copy,
                                                 .copy_end = end_copy,
                                                 .copy_read = read_copy,
                                                 .begin_commit = begin_commit,
                                                 .admit = admit_statement,
                                                 .leave = leave_statement,
                                                 .flush = flush_rows},
                                    .channel = channel};
}
