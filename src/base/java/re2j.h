/* Patterns in the syntax of RE2/J, with which Kafka matches the subscriptions of consumer groups (KIP-848)
 * and filters transactional ids (KIP-1152). RE2/J is a port of RE2, but the two do not accept the same
 * patterns. So a pattern is parsed by RE2/J's rules, and written again in a form that RE2 takes.
 *
 * RE2/J has no limit on size. Here the limit counts elements (characters, classes, ranges, anchors, groups
 * and alternatives) after all counts are multiplied out: (ab){100} has 301. No state; any thread. */
#ifndef OTTLA_BASE_JAVA_RE2J_H
#define OTTLA_BASE_JAVA_RE2J_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

struct re2_pattern;

/* What a pattern will be matched against, and what it may cost. */
struct re2j_use {
    int32_t longest;       /* characters of a text; a count that no text can reach adds no elements */
    bool is_ascii;         /* the texts are ASCII; then a Unicode class costs no more than any other */
    int32_t most_elements; /* at most a million */
    const char *too_large; /* the error beyond that */
};

/* NULL, or why the pattern is refused: a static text, in RE2/J's words. Takes time linear to the pattern's
 * length, whatever its counts are. */
const char *re2j_check(struct kstr pattern, const struct re2j_use *use);
/* For re2_matches and re2_free (base/re2.h). NULL: *error says why. It can take a second, so keep it off the
 * loops. */
struct re2_pattern *re2j_compile(struct kstr pattern, const struct re2j_use *use, const char **error);

#endif
