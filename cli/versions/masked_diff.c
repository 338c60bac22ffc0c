/* Uses the mask of the agent, whose headers do not mix with the headers of commands. */
#include "masked_diff.h"

#include "mask.h"
#include "secret_keys.h"

enum { DIFF_BYTES_MAX = 1 << 20 };

bool diff_has_lines(struct bytes contents)
{
    return contents.len <= DIFF_BYTES_MAX &&
        bytes_find(contents, bytes_make("", 1), 0) >= contents.len;
}

bool masked_diff(struct bytes before, struct bytes after, struct strbuf *ret)
{
    _cleanup_strbuf_ struct strbuf diff = {0};

    diff_unified((struct diff_side){"", before}, (struct diff_side){"", after}, &diff);
    mask_private_keys(strbuf_bytes(&diff), before, after, ret);
    return strstr(strbuf_cstr(ret), "\n+" SECRET_MASK "\n") == NULL;
}
