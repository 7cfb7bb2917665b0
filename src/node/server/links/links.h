/* The links of this broker's cluster (README.md): it drives some of them, and serves the requests about all.
 * Without links there is no thread and no timer. */
#ifndef OTTLA_NODE_SERVER_LINKS_LINKS_H
#define OTTLA_NODE_SERVER_LINKS_LINKS_H

struct alter_link_request;
struct describe_links_request;
struct image;
struct image_delta;
struct links;
struct mirror_commits_request;
struct node;
struct request;

/* ---- the control thread ---- */

struct links *links_create(struct node *n);
/* The broker's replicas and coordinators have started. Until then, changes are ignored. */
void links_load(struct links *links, const struct image *image);
/* After node_image has the change. */
void links_apply(struct links *links, const struct image_delta *delta);

/* ---- the thread that stops the node; NULL is allowed ---- */

/* After coordinators_quiet, while the network loops still run: ends all threads, and answers their
 * requests. */
void links_stop(struct links *links);
/* After the control thread and the workers have ended. */
void links_destroy(struct links *links);

/* ---- a network loop; each finishes the request, now or later. The handler has checked the rights. ---- */

void links_alter(struct request *r, const struct alter_link_request *in);
void links_describe(struct request *r, const struct describe_links_request *in);
void links_take_commits(struct request *r, const struct mirror_commits_request *in);

#endif
