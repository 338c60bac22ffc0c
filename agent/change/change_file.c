/* Rules about a single file of a change. The comparison and the swap both apply them, since the
 * swap looks at each file again. */
#include "change.h"
#include "unit_file.h"

void change_file_protect_secret(struct change_file *f)
{
    if (f->is_secret && f->attrs.mode == (mode_t)-1 && !(f->now.is_file && f->now.is_trusted)) {
        f->attrs.mode = file_attrs_private.mode;
    }
}

bool change_file_is_known(const struct change_file *f)
{
    return f->known != NULL && f->known->digest == f->now.digest;
}

bool change_file_adopts(const struct change *c, const struct change_file *f)
{
    if (c->s->group == NULL || f->is_left_out) {
        return false;
    }
    return f->known == NULL && f->now.exists;
}

bool change_file_is_managed(const struct change *c, const struct change_file *f)
{
    if (f->known == NULL || f->known->state != PATH_MANAGED) {
        return false;
    }
    if (c->s->group == NULL) {
        return strcmp(f->known->service, c->s->name) == 0;
    }
    return f->known->service[0] != '\0';
}

bool change_file_is_masked(const struct change_file *f)
{
    return f->is_unit && f->now.digest == digest_of_link(bytes_str(UNIT_FILE_MASK));
}
