/* The metadata of a file or a symbolic link: owner, mode and extended attributes. The access list
 * and the SELinux label are extended attributes. All calls block. */
#ifndef DECREE_AGENT_FILE_META_H
#define DECREE_AGENT_FILE_META_H

#include "codec.h"
#include "file.h"

#define FILE_META_ACCESS_LIST "system.posix_acl_access"

struct file_meta {
    struct file_attrs attrs; /* the mode has the type and the set-id bits too */
    struct strbuf xattrs;    /* owned; pairs of name and value, sorted by name */
    bool is_complete;        /* false: the file keeps its directory's default attributes */
    bool needs_owner;        /* it is an error if the agent may not give the file away */
};

/* A link needs a descriptor with O_PATH. Returns 0 or -errno. */
int file_meta_read(int fd, struct file_meta *ret);
/* Returns the metadata for new contents: `attrs`, and the extended attributes of `base`, which may
 * be NULL. Attributes that vouch for the contents of `base`, such as a signature, are left out. */
struct file_meta file_meta_derive(const struct file_meta *base, const struct file_attrs *attrs);
struct file_meta file_meta_copy(const struct file_meta *m);
bool file_meta_equal(const struct file_meta *a, const struct file_meta *b);
void file_meta_deinit(struct file_meta *m);

/* The file lacks an attribute, because the agent or the file system cannot set it. */
enum { FILE_META_PARTIAL = 1 };

/* Sets who may read and write the file. Call it before you write the contents. Returns 0,
 * FILE_META_PARTIAL or -errno. */
int file_meta_set_access(int fd, const struct file_meta *m);
bool file_meta_has_privileges(const struct file_meta *m);
/* Sets set-id bits, capabilities and signatures. Call it last, since a write removes them. Returns
 * the same values. */
int file_meta_set_privileges(int fd, const struct file_meta *m);

void file_meta_encode(const struct file_meta *m, struct strbuf *out);
/* Bad input makes d bad. */
struct file_meta file_meta_decode(struct dec *d);

#endif
