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

bool change_knows_file(const struct change *c, const struct change_file *f)
{
    const struct record_file *left = service_record_find(&c->record, f->dest);

    return left != NULL && left->digest == f->now.digest;
}

bool change_file_is_masked(const struct change_file *f)
{
    return f->is_unit && f->now.digest == digest_of_link(bytes_str(UNIT_FILE_MASK));
}
