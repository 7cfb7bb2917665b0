/* How to start a node that is down (advise_start in checks.h). Each broker reports how it was launched. One
 * that has not answered since the prober began is assumed to be installed like the others, and the advice
 * says so. */
#include <ctype.h>
#include <string.h>

#include "base/io/process/launch.h"
#include "services/health/rules/checks.h"
#include "services/health/rules/judge.h"

/* The node's own, or else another's. NULL: no broker has reported one. */
static const struct node_launch *find_model(const struct judge *judge, int32_t id) {
    for (int i = 0; i < judge->launches_n; i++)
        if (judge->launches[i].node == id) return &judge->launches[i];
    return judge->launches_n ? judge->launches : NULL;
}

static bool is_name_shared(const struct judge *judge, const struct node_launch *model) {
    int count = 0;
    for (int i = 0; i < judge->launches_n; i++)
        count += !strcmp(judge->launches[i].launch.name, model->launch.name);
    return count > 1;
}

/* The last place where the text has this number by itself, and not as part of a version. NULL: none. */
static const char *find_number(const char *text, const char *number) {
    const char *found = NULL;

    for (const char *at = text; (at = strstr(at, number)); at++) {
        const char *after = at + strlen(number);
        bool continues_number = at > text && (isdigit((unsigned char)at[-1]) || at[-1] == '.');
        if (!continues_number && !isdigit((unsigned char)after[*after == '.'])) found = at;
    }
    return found;
}

/* Names that differ from node to node usually hold the id: kafka-1, node1.properties. NULL: it does not. */
static const char *renumber(struct evaluation *e, const struct node_launch *model, int32_t id) {
    const char *name = model->launch.name;
    if (model->node == id || is_name_shared(e->judge, model)) return name;

    const char *number = make_text(e, "%d", model->node), *at = find_number(name, number);
    return at ? make_text(e, "%.*s%d%s", (int)(at - name), name, id, at + strlen(number)) : NULL;
}

static const char *advise_by_model(struct evaluation *e, const struct node_launch *model, int32_t id,
                                   const char *whom) {
    const char *name = renumber(e, model, id);
    const char *word = shell_quote(e, name ? name : model->launch.name);

    switch (model->launch.kind) {
    case LAUNCH_SYSTEMD: return make_text(e, "sudo systemctl restart %s  # on %s", word, whom);
    case LAUNCH_SYSTEMD_USER: return make_text(e, "systemctl --user restart %s  # on %s", word, whom);
    case LAUNCH_CONTAINER:
        return make_text(
            e, "docker ps --all  # to start %s, find the container here and pass it to docker restart", whom);
    case LAUNCH_KUBERNETES:
        return make_text(e,
                         "kubectl %s  # in the cluster's namespace, to see what keeps %s from running (if a "
                         "pod hangs, delete it)",
                         name ? make_text(e, "describe pod %s", word) : "get pods", whom);
    default:
        return make_text(e,
                         "ottla server %s  # to start %s, with the same user and options as before (if a "
                         "node still runs, end its process first)",
                         word, whom);
    }
}

const char *advise_start(struct evaluation *e, const struct node_set *nodes) {
    const char *whom = nodes->n ? nodes_text(e, "node", nodes) : "each controller that is down";
    const struct node_launch *model = find_model(e->judge, nodes->n ? nodes->ids[0] : -1);

    /* Without an id, a name that differs from node to node would be that of a running one. */
    if (!model || (!nodes->n && model->launch.kind != LAUNCH_CONTAINER && !is_name_shared(e->judge, model)))
        return make_text(e,
                         "ottla cluster describe  # and start %s in the same way as before (if a node still "
                         "runs, end its process first)",
                         whom);

    int32_t id = nodes->n ? nodes->ids[0] : model->node;
    const char *advice = advise_by_model(e, model, id, whom);
    if (nodes->n > 1) advice = make_text(e, "%s; the command is for the first of them", advice);
    if (nodes->n && model->node == id) return advice;
    return make_text(e, "%s; this assumes a setup like that of broker %d", advice, model->node);
}
