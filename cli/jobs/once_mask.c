/* The agent writes the mask before it installs a job with report_output. So a missing mask means
 * another state directory, and the output stays on the host. */
#include "once_mask.h"

#include "file.h"
#include "mask.h"
#include "state_dir.h"

enum { MASK_BYTES_MAX = 256 << 20 };

void once_mask_read(const char *state_dir, struct strbuf *ret)
{
    _cleanup_free_ char *path = xasprintf("%s/" STATE_JOB_MASK, state_dir);

    (void)file_read(path, MASK_BYTES_MAX, ret, NULL);
}

void once_mask_apply(const char *state_dir, struct bytes earlier, struct strbuf *output)
{
    _cleanup_mask_ struct mask mask = {0};
    _cleanup_strbuf_ struct strbuf later = {0}, masked = {0};
    bool has_mask = mask_unpack(&mask, earlier);

    once_mask_read(state_dir, &later);
    has_mask = mask_unpack(&mask, strbuf_bytes(&later)) || has_mask;
    if (has_mask) {
        mask_apply(&mask, strbuf_bytes(output), &masked);
    } else {
        strbuf_append_str(&masked,
            "(The output is in the host's journal: its agent has not said which secrets to "
            "mask.)\n");
    }
    strbuf_clear(output);
    strbuf_append_bytes(output, strbuf_bytes(&masked));
}
