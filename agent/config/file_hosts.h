/* How a file of a service differs between the hosts of its group: by the option only_on, and by the
 * copies in GROUP/hosts/HOST/, which hide the files in GROUP/files/. */
#ifndef DECREE_AGENT_FILE_HOSTS_H
#define DECREE_AGENT_FILE_HOSTS_H

#include <stdint.h>

#include "str_list.h"

#define SERVICE_HOSTS_DIRECTORY "hosts" /* beside the directory of the shared files */

/* The lists are owned. They and the digest are equal on all hosts. */
struct file_hosts {
    struct str_list only_on;   /* empty: the section is for all hosts */
    struct str_list with_copy; /* the hosts that have their own copy */
    uint32_t digest;           /* of the shared file and all these copies */
    bool is_replaced;          /* on some host, by a section with only_on */
    bool is_off;               /* the section is not for this host */
    bool is_missing;           /* only other hosts have a copy */
};

static inline bool file_hosts_vary(const struct file_hosts *h)
{
    return h->only_on.n > 0 || h->with_copy.n > 0 || h->is_replaced;
}

/* Whether this host does not get the file, whatever its values are. */
static inline bool file_is_for_others(const struct file_hosts *h)
{
    return h->is_off || h->is_missing;
}

#endif
