/* Harms one file or folder of a node, whatever it is for. The kinds of files come from the node's
 * directories, so one that a later version adds is covered unasked. Each kind has the same chance, however
 * few files it has.
 *
 * A flipped bit or a zeroed block in a segment of a running node reaches only the disk, as when
 * that rots: the page cache keeps the right bytes until it is dropped. Every other harm shows at once.
 *
 * One combination is left out, because no node could notice it. Epoch and vote are in two files:
 * quorum-state, which has no checksum, and the promises, which are missing or old after Apache Kafka has
 * run. A wrong value in one shows only by the other. So if both are harmed, each is removed or
 * emptied. */
#ifndef OTTLA_SIM_HARM_H
#define OTTLA_SIM_HARM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct member;
struct random;

enum { HARM_PATH = 400 };

/* What has happened to the two files with epoch and vote since they were last whole. Zeroed: nothing. */
struct vote_harms {
    enum harm_effect { HARM_NONE, HARM_ERASES, HARM_MAY_MISLEAD } state, promises;
};

struct harm {
    char path[HARM_PATH];
    /* What a meta.properties had before: a node may refuse to start without it. NULL for other files. */
    uint8_t *identity;
    size_t identity_size;
};

/* whole: a whole log directory may be chosen. name: of the file or folder; NULL: it is drawn. False: nothing
 * was changed. Call it on another host. */
bool harm_do(struct member *m, struct random *random, bool whole, const char *name, struct vote_harms *votes,
             struct harm *harm);
/* Puts a meta.properties back, as the operator would. Does nothing after any other harm. */
void harm_restore_identity(struct member *m, struct harm *harm);
/* True if the member's metadata directory is like that of a controller that is about to begin a cluster: it
 * has the snapshot that formatting writes, no records, and no promises. Beside partitions, the node must
 * refuse to start then. It must also refuse if it has only a damaged bootstrap.checkpoint to begin with: that
 * takes three harmed files, and the manual promises unaided healing for only one.
 * Call it on the member's host. */
bool harm_looks_like_new_cluster(struct member *m);
/* Leaves such a directory as `ottla storage format --no-initial-controllers` would, but with the same
 * directory id, so that the member remains a voter. */
void harm_format_to_join(struct member *m);
/* Has it lost both its identity and the state of its quorum, as after `rm -r *`? */
bool harm_looks_like_new_disk(struct member *m);
/* Frees what the harm holds. */
void harm_forget(struct harm *harm);
/* Keeps what the member's disk has now, as the older version that a later harm may put back. */
void harm_remember(struct member *m);

#endif
