/* Takes any bytes as git's answers, which a Mac may have sent. Each question gets an answer, also
 * if the commits form a circle, and no history lacks a commit that it has. */
#include "fuzz.h"

#include "git_history.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct checkout own = {.commit = "333333333333", .ancestors = ""};
    const struct checkout applied = {.commit = "222222222222", .ancestors = " 111111111111"};
    struct bytes rest = bytes_make(data, size);
    struct git_outputs outputs = {.is_shallow = size % 2 == 0};
    _cleanup_(git_history_deinit) struct git_history history = {};
    _cleanup_(git_since_deinit) struct git_since since = {};

    outputs.commits = bytes_cut(&rest, '|');
    outputs.writes = bytes_cut(&rest, '|');
    outputs.files = bytes_cut(&rest, '|');
    outputs.branch_log = rest;
    git_history_parse(&history, outputs);
    decree_assert(
        !git_history_has(&history, own, applied) || !git_history_lacks(&history, own, applied));
    since = git_since_make(&history, applied);
    (void)git_since_has_text(&since, "values.yaml", "aaaaaaaaaaaa");
    return 0;
}
