/* Keeps entries of format 2 (entry_codec.h) away from members of version 0.1.0. */
#ifndef DECREE_STORE_NODE_NODE_FORMAT_H
#define DECREE_STORE_NODE_NODE_FORMAT_H

#include <stdbool.h>

struct node;

enum { NODE_FORMAT = 2 };

/* Reads from the data directory whether the cluster uses the format. */
void node_format_load(struct node *n);
/* The cluster uses the format. The first call writes a file, and blocks. */
void node_format_note_use(struct node *n);
/* replica_env.use_format_2. A yes counts as a use. */
bool node_format_use(void *node);

#endif
