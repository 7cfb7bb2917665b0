#include "data/subjects/answer.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { MEMORY_MAX = 256 << 20, MESSAGE_MAX = 256 << 10 };

static const char no_memory[] = "The request needs more memory than the registry has";

void registry_answer_init(struct registry_answer *a) {
    *a = (struct registry_answer){0};
    json_init(&a->body);
    arena_init(&a->arena, MEMORY_MAX);
}

void registry_answer_free(struct registry_answer *a) {
    strbuf_free(&a->body.out);
    arena_free(&a->arena);
}

bool registry_refuse(struct registry_answer *a, enum registry_code code, const char *format, ...) {
    va_list args;
    char *text;
    va_start(args, format);
    int n = vasprintf(&text, format, args);
    va_end(args);
    a->code = (int)code;
    a->lacks_acl = false;
    a->records = a->last_record = NULL;
    a->message = n < 0 ? NULL : arena_strndup(&a->arena, text, n < MESSAGE_MAX ? (size_t)n : MESSAGE_MAX);
    if (!a->message) a->message = no_memory;
    if (n >= 0) free(text);
    return false;
}

bool registry_refuse_subject(struct registry_answer *a, const char *subject) {
    return registry_refuse(a, REGISTRY_NO_SUBJECT, "Subject '%s' not found.", subject);
}

bool registry_refuse_version(struct registry_answer *a, int32_t version) {
    return registry_refuse(a, REGISTRY_NO_VERSION, "Version %d not found.", version);
}

bool registry_refuse_member(struct registry_answer *a, const char *name) {
    return registry_refuse(a, REGISTRY_BAD_REQUEST, "The member '%s' of the request has the wrong form",
                           name);
}

bool registry_refuse_memory(struct registry_answer *a) {
    return registry_refuse(a, REGISTRY_STORE_FAILED, "%s", no_memory);
}
