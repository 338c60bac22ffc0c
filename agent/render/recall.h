/* A service's memory of the catalog: the last good list of each catalog service in its templates
 * (catalog_memory.h), and which instances its check has accepted or refused. Begin with {0}. */
#ifndef DECREE_AGENT_RECALL_H
#define DECREE_AGENT_RECALL_H

#include "catalog_memory.h"
#include "tree.h"

struct recalled_service {
    char *name; /* owned */
    struct catalog_memory memory;
    bool is_read; /* by the last noted render */
};

/* The keys of the trees name an instance: "SERVICE/NODE/ID", a NUL, and a digest of its record. */
struct recall {
    struct recalled_service *services; /* owned */
    size_t n;
    struct tree seen;     /* by the last noted render, also the refused instances */
    struct tree accepted; /* by a check */
    struct tree refused;  /* no template gets them */
    bool is_noting;
    struct catalog_memory copy; /* for other renders, which leave no trace */
};

void recall_deinit(struct recall *r);

/* Around the render whose files may go live. The end forgets what this render has not seen, unless
 * the render has failed. */
void recall_begin(struct recall *r);
void recall_end(struct recall *r, bool is_whole);

/* Returns the memory, updated by the finished view. It is valid until the next call. */
const struct catalog_memory *recall_service(struct recall *r, struct bytes name,
    const struct catalog_view *view, struct catalog_minimum minimum);
bool recall_admits(struct recall *r, const struct catalog_instance *x);

/* The files of the last noted render have passed. Returns whether refused instances deserve another
 * check, since an instance has gone with which they may have been in conflict. */
bool recall_accept(struct recall *r);
/* For the status, the caller's. NULL if the files have the catalog as it is. */
char *recall_describe(const struct recall *r);

void recall_encode(const struct recall *r, struct strbuf *out);
/* Takes any bytes, and leaves out corrupt parts. */
void recall_decode(struct recall *r, struct bytes saved);

#endif
