/* The audit log. Query: q (words, separated by spaces), from and to (as in base/time/parse.h), limit. */
#include "client/admin/access/audit.h"

#include "services/console/api/period.h"
#include "services/console/routes.h"

enum { LIMIT = 100 };

/* false: there are too many, or one is too long. */
static bool split_words(const char *text, struct describe_audit_request *to) {
    while (text && *(text += strspn(text, " "))) {
        size_t len = strcspn(text, " ");
        if (to->words_n == AUDIT_WORDS_MAX || len > INT16_MAX) return false;
        to->words[to->words_n++] = (struct kstr){text, (int32_t)len};
        text += len;
    }
    return true;
}

void api_audit(struct web_request *q) {
    struct kstr words[AUDIT_WORDS_MAX];
    struct describe_audit_request wanted = {.words = words};
    int64_t limit;
    if (!web_read_period(q, &wanted.from_ms, &wanted.to_ms)) return;
    if (!split_words(target_value(&q->target, "q").s, &wanted)) {
        web_refuse(q, 400, 0, "the search is too long; it may have %d words", AUDIT_WORDS_MAX);
        return;
    }
    if (target_number(&q->target, "limit", 1, AUDIT_LIMIT_MAX, LIMIT, &limit)) {
        web_refuse(q, 400, 0, "limit must be a number from 1 to %d", AUDIT_LIMIT_MAX);
        return;
    }
    wanted.limit = (int32_t)limit;

    struct audit_view view;
    if (audit_ask(&q->admin, &wanted, &view)) return;
    if (view.is_denied)
        web_refuse(q, 403, 0, "The audit log needs Describe on the cluster.");
    else
        audit_write(&q->json, &view);
}
