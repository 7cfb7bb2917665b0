#include "client/text/suggest.h"

#include <ctype.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/typo.h"

enum { SAME = 0, ALMOST = 1, MISTAKES_IN_NAME = 3, FAR = TYPO_LONGEST };

/* Other names for verbs, commands and options, from Kafka's tools and elsewhere, with the name used here.
 * Some of those options stand for one value of ours. */
static const struct habit {
    const char *word, *ours, *value;
} habits[] = {
    {"add", "create"},
    {"add", "set"},
    {"alter", "set"},
    {"beginning", "from", "start"},
    {"broker", "cluster"},
    {"broker-list", "bootstrap-server"},
    {"brokers", "bootstrap-server"},
    {"command-config", "config-file"},
    {"console-consumer", "consume"},
    {"console-producer", "produce"},
    {"edit", "alter"},
    {"from-beginning", "from", "start"},
    {"get", "describe"},
    {"info", "describe"},
    {"ls", "list"},
    {"max-messages", "count"},
    {"offset", "from"},
    {"offset", "to"},
    {"property", "client-option"},
    {"read", "consume"},
    {"remove", "delete"},
    {"replicas", "replication-factor"},
    {"rm", "delete"},
    {"run", "server"},
    {"send", "produce"},
    {"show", "describe"},
    {"start", "server"},
    {"status", "health"},
    {"to-datetime", "to-time"},
    {"to-earliest", "to", "earliest"},
    {"to-latest", "to", "latest"},
    {"to-offset", "to"},
    {"transaction", "txn"},
    {"transactions", "txn"},
    {"zookeeper", "bootstrap-server"},
};

static int smaller(int a, int b) { return a < b ? a : b; }

static const struct habit *find_habit(const char *word, const char *candidate) {
    for (size_t i = 0; i < sizeof habits / sizeof *habits; i++)
        if (!strcmp(word, habits[i].word) && !strcmp(candidate, habits[i].ours)) return &habits[i];
    return NULL;
}

/* True for "bootstrap" in "bootstrap-server", or "group" in "consumer-groups". */
static bool is_part(const char *word, const char *candidate) {
    size_t n = strlen(word), m = strlen(candidate);
    if (n >= 3 && !strncmp(candidate, word, n)) return true;
    const char *at = m >= 3 ? strstr(word, candidate) : NULL;
    return at && at > word && at[-1] == '-' && (!at[m] || !strcmp(at + m, "s"));
}

struct suggestion suggest_for(const char *word) {
    return (struct suggestion){.word = word + strspn(word, "-"), .distance = FAR};
}

struct suggestion suggest_for_name(const char *name) {
    return (struct suggestion){.word = name, .distance = MISTAKES_IN_NAME + 1, .is_name = true};
}

static void try_name(struct suggestion *s, const char *candidate) {
    s->is_known |= !strcmp(s->word, candidate);
    if (s->is_known) {
        s->best = NULL;
        return;
    }

    int distance = strcasecmp(s->word, candidate) ? typo_distance(s->word, candidate) : SAME;
    if (is_part(s->word, candidate))
        distance = smaller(distance, MISTAKES_IN_NAME);
    else if (distance > ((int)strlen(s->word) + 1) / 3)
        return;

    if (distance >= s->distance) return;
    s->distance = distance;
    s->best = candidate;
}

void suggest_try(struct suggestion *s, const char *candidate) {
    if (s->is_name) {
        try_name(s, candidate);
        return;
    }

    int n = (int)strlen(s->word), d = typo_distance(s->word, candidate);
    const struct habit *habit = find_habit(s->word, candidate);
    if (habit)
        d = SAME;
    else if (is_part(s->word, candidate))
        d = smaller(d, ALMOST);
    if (d >= s->distance || (d > SAME && d > (n + 1) / 3)) return;
    s->distance = d;
    s->best = candidate;
    s->value = habit ? habit->value : NULL;
}

const char *suggest_offer(struct suggestion *s) {
    if (!s->best) return "";
    snprintf(s->offer, sizeof s->offer, "; did you mean '%.255s'?", s->best);
    return s->offer;
}

bool suggest_is_typo(const struct suggestion *s) {
    if (!s->best || s->distance > ALMOST) return false;

    size_t same = 0;
    while (s->word[same] && s->word[same] == s->best[same]) same++;
    return !isdigit((unsigned char)s->word[same]) && !isdigit((unsigned char)s->best[same]);
}
