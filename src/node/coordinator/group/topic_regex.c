/* The job that matches regular expressions against the names of all topics. consumer_regex.c creates it, the
 * coordinator's runtime runs it on a worker, and the result comes back to the shard. It works on a reference
 * to one image and on copies, so it shares nothing with the shard. */
#include "node/coordinator/group/topic_regex.h"

#include "base/arena.h"
#include "base/java/re2j.h"
#include "base/log.h"
#include "base/re2.h"
#include "kafka/config/topic_name.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/own.h"

static const struct re2j_use for_topics = {
    .longest = TOPIC_NAME_MAX,
    .is_ascii = true,
    .most_elements = 100000,
    .too_large = "it has more than 100000 elements when its counts are multiplied out",
};

const char *topic_regex_check(struct kstr regex) { return re2j_check(regex, &for_topics); }

/* Worker. An expression was checked when it was given; one that an older release took is left out. */
static void match(const struct regex_job *j, struct regex_match *m, const struct topic *const *topics,
                  size_t n, struct arena *a) {
    struct kstr pattern = m->is.regex;
    const char *error;
    struct names found = {.list = arena_calloc(a, n, sizeof *found.list)};
    struct re2_pattern *r = re2j_compile(pattern, &for_topics, &error);
    if (!r)
        LOG_WARN("group", "%.*s: the regular expression %.*s is ignored: %s", KSTR_ARG(j->j.group),
                 KSTR_ARG(pattern), error);
    m->topics = xcalloc(n, sizeof(struct topic *));
    for (size_t i = 0; r && found.list && i < n; i++) {
        struct kstr name = {topics[i]->name, topics[i]->name_len};
        if (!re2_matches(r, name.s, (size_t)name.len)) continue;
        if (j->client && !j->client->sees(j->client, name)) continue;
        topic_hash(j->image, topics[i]); /* which the coordinator's thread then finds */
        m->topics[found.n] = topics[i];
        found.list[found.n++] = name;
    }
    re2_free(r);
    m->is.topics = names_own(&found); /* topics are in order of names */
}

static void run(struct shard_job *job) {
    struct regex_job *j = (struct regex_job *)job;
    struct arena a;
    size_t n = 0;
    arena_init(&a, SIZE_MAX);
    const struct topic **topics = j->image ? image_topics_sorted(j->image, &a, &n) : NULL;
    for (int32_t i = 0; i < j->n; i++) {
        match(j, &j->found[i], topics, n, &a);
        j->found[i].is.version = j->image ? j->image->offset : -1;
        j->found[i].is.ms = j->wall_ms;
    }
    arena_free(&a);
}

static void drop(struct shard_job *job) { regex_job_free((struct regex_job *)job); }

struct regex_job *regex_job_create(struct group_shard *s, struct kstr group,
                                   const struct group_client *client, const struct kstr *regexes, int32_t n) {
    struct regex_job *j = xcalloc(1, sizeof *j + (size_t)n * sizeof j->found[0]);
    j->j = (struct group_job){
        .job = {.run = run, .drop = drop}, .group = kstr_own(group), .done = consumer_regex_done};
    j->image = s->image ? image_ref(s->image) : NULL;
    j->client = client ? client->keep(client) : NULL;
    j->wall_ms = s->now.wall;
    for (; j->n < n; j->n++) j->found[j->n].is.regex = kstr_own(regexes[j->n]);
    return j;
}

void regex_job_free(struct regex_job *j) {
    for (int32_t i = 0; i < j->n; i++) {
        kstr_disown(&j->found[i].is.regex);
        names_free(&j->found[i].is.topics);
        free(j->found[i].topics);
    }
    kstr_disown(&j->j.group);
    image_unref(j->image);
    if (j->client) j->client->free(j->client);
    free(j);
}
