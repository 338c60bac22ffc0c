/* The calls of Decree's store that etcd lacks. store_kind.h lists the other differences. */
#ifndef DECREE_CLI_ETCD_LACKS_H
#define DECREE_CLI_ETCD_LACKS_H

struct etcd_lack {
    const char *path; /* or its beginning */
    int cause;        /* the error of a member without this call, which the callers know */
    const char *text; /* for the user; NULL if the callers have another way */
};

/* NULL if etcd serves this path. */
const struct etcd_lack *etcd_lack_of(const char *path);

#endif
