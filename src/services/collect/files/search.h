/* Searches for the file to which a log was rotated, whatever the form of its name. The follower's thread. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_SEARCH_H
#define OTTLA_SERVICES_COLLECT_FILES_SEARCH_H

#include "services/collect/files/match.h"

struct search_place {
    char *path;
    int depth; /* 0: the log's folder, or the one above it */
};

/* What has been listed so far. The logs of one folder share it. Zero at first. */
struct search {
    VEC(struct search_place) places;
    int listed; /* so many of the places */
    struct listed_files files;
};

void search_free(struct search *search);

/* Adds the files that may have this generation, and that its family does not know. It looks in the log's
 * folder, in those within and beside it, and from there on in folders with a date or a number. Blocks. */
void search_rotated_files(struct search *search, const struct generation *g, struct listed_files *guesses);

#endif
