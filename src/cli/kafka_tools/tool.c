/* Runs a tool, and reports its failure in the words of the Java client. */
#include "cli/kafka_tools/tool.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "kafka/wire/kerr.h"

int tool_main(const struct tool *t, int argc, char **argv, bool (*run)(struct tool_run *r)) {
    struct tool_run r;

    if (tool_begin(&r, t, argc, argv) && !run(&r) && !r.status) {
        fflush(stdout);
        fprintf(stderr, "%s\n", tool_execution_text(&r));
        r.status = 1;
    }

    tool_end(&r);
    return r.status;
}

void *tool_array(struct tool_run *r, int64_t n, size_t size) {
    void *items = arena_calloc(&r->admin.arena, (size_t)(n + 1), size);
    if (items) return items;

    fflush(stdout);
    fputs("the cluster's answers or the input take too much memory\n", stderr);
    exit(1);
}

bool tool_fail(struct tool_run *r, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(r->why, sizeof r->why, format, args);
    va_end(args);
    r->code = 0;
    return false;
}

bool tool_check(struct tool_run *r, int16_t code, struct kstr message) {
    if (!code) return true;
    tool_fail(r, "%s", admin_error_text(&r->admin, code, message));
    r->code = code;
    return false;
}

const char *tool_exception(int16_t code, char text[100]) {
    /* These do not follow from the name of their error. */
    static const struct {
        int16_t code;
        const char *name;
    } odd[] = {
        {KERR_UNKNOWN_SERVER_ERROR, "UnknownServer"},
        {KERR_CORRUPT_MESSAGE, "CorruptRecord"},
        {KERR_REQUEST_TIMED_OUT, "Timeout"},
        {KERR_MESSAGE_TOO_LARGE, "RecordTooLarge"},
        {KERR_RECORD_LIST_TOO_LARGE, "RecordBatchTooLarge"},
        {KERR_INVALID_TOPIC_EXCEPTION, "InvalidTopic"},
        {KERR_STALE_CONTROLLER_EPOCH, "ControllerMoved"},
        {KERR_NETWORK_EXCEPTION, "Network"},
        {KERR_TOPIC_ALREADY_EXISTS, "TopicExists"},
        {KERR_INVALID_CONFIG, "InvalidConfiguration"},
        {KERR_NON_EMPTY_GROUP, "GroupNotEmpty"},
        {KERR_GROUP_SUBSCRIBED_TO_TOPIC, "GroupSubscribedToTopic"},
        {KERR_KAFKA_STORAGE_ERROR, "KafkaStorage"},
    };

    for (size_t i = 0; i < sizeof odd / sizeof *odd; i++)
        if (odd[i].code == code) {
            snprintf(text, 100, "%sException", odd[i].name);
            return text;
        }

    /* NOT_CONTROLLER becomes NotController. */
    size_t n = 0;
    bool begins_word = true;
    for (const char *p = kerr_name(code); *p && n < 80; p++) {
        bool to_lower = !begins_word && *p >= 'A' && *p <= 'Z';
        if (*p != '_') text[n++] = (char)(to_lower ? *p | 0x20 : *p);
        begins_word = *p == '_';
    }
    snprintf(text + n, 100 - n, "Exception");
    return text;
}

const char *tool_execution_text(struct tool_run *r) {
    char name[100];
    if (!r->code) return r->why;
    const char *text = arena_printf(&r->admin.arena, "org.apache.kafka.common.errors.%s: %s",
                                    tool_exception(r->code, name), r->why);
    return text ? text : r->why;
}

bool tool_complain(struct tool_run *r, const char *front) {
    if (!r->status) printf("%s%s\n", front, r->why);
    r->status = 1;
    return false;
}
