/* See torn.h. */
#include "kafka/link/torn.h"

#include <stdio.h>

#include "base/number.h"
#include "base/split.h"

static const char *const role_names[] = {
    [TXN_ROLE_COMMITTED] = "committed", [TXN_ROLE_ABORTED] = "aborted", [TXN_ROLE_BEHIND] = "behind"};

const char *torn_role_name(enum txn_role role) { return role_names[role]; }

char *torn_line_print(const struct torn_line *line, char text[TORN_LINE_MAX]) {
    snprintf(text, TORN_LINE_MAX, "%lld %s %.*s %d %lld %lld", (long long)line->producer_id,
             torn_role_name(line->role), line->topic.len, line->topic.s, line->partition,
             (long long)line->first, (long long)line->last);
    return text;
}

bool torn_line_parse(struct kstr text, struct torn_line *line) {
    if (number_parse(kstr_take_until(&text, ' '), 0, INT64_MAX, &line->producer_id)) return false;

    struct kstr role = kstr_take_until(&text, ' ');
    for (line->role = TXN_ROLE_COMMITTED; !kstr_is(role, torn_role_name(line->role)); line->role++)
        if (line->role == TXN_ROLE_BEHIND) return false;

    int64_t partition;
    line->topic = kstr_take_until(&text, ' ');
    if (number_parse(kstr_take_until(&text, ' '), 0, INT32_MAX, &partition)) return false;
    line->partition = (int32_t)partition;

    return !number_parse(kstr_take_until(&text, ' '), -1, INT64_MAX, &line->first) &&
           !number_parse(kstr_take_until(&text, ' '), -1, INT64_MAX, &line->last);
}
