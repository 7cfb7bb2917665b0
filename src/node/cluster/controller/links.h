/* What the three files of AlterMirrors share: links.c has the request and the links, mirrors.c the topics,
 * and acls.c a link's ACLs. Private to controller/. */
#ifndef OTTLA_NODE_CLUSTER_CONTROLLER_LINKS_H
#define OTTLA_NODE_CLUSTER_CONTROLLER_LINKS_H

#include "api/alter_mirrors.h"
#include "node/cluster/controller/state.h"
#include "node/cluster/image/links.h"

/* One request that is being decided. */
struct link_step {
    struct controller *c;
    const struct controller_context *x;
    const struct alter_mirrors_request *request;
    struct alter_mirrors_response *response;
    struct record_list *records;
};

/* Carries out the request's operation for each topic that it lists, and answers for each. */
struct api_error mirrors_change_listed(struct link_step *s);
/* Ends the mirrors of the request's link or restore, as many as fit the batch. */
struct api_error mirrors_end_all(struct link_step *s);
/* Removes the key from the topics that are in this state and have the request's link name. */
struct api_error mirrors_release_all(struct link_step *s, enum mirror_state state);

struct api_error acls_set_for_link(struct link_step *s);
/* Marks those of the request's ACLs that exist as its link's, as many as fit the batch. */
void acls_adopt_for_link(struct link_step *s);

/* Is there a link that has not ended, or a topic that refuses writes? Then all nodes must know links. */
bool links_in_use(const struct image *i);

#endif
