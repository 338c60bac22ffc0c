/* Before an operator says yes, the plan must show what changes where. For example:
 *
 *     On lb1, lb2:
 *     change   /etc/haproxy/haproxy.cfg
 *         -    server web2 10.0.0.3:80 check
 *         +    server web2 10.0.0.3:80 check weight 0
 *     reload   systemd:reload-or-restart haproxy
 *
 * The hosts say which files change. The lines come from site_preview.h, because asking each host
 * for its diff would cost a round trip. Each row appears once, with all hosts that share it. */
#ifndef DECREE_CLI_PLAN_FILES_VIEW_H
#define DECREE_CLI_PLAN_FILES_VIEW_H

#include "plan_answers.h"
#include "site_preview.h"

/* All borrowed. */
struct plan_files_view {
    const struct plan_answers *answers;
    const struct fleet *fleet;
    const struct preview_input *sites;
    bool shows_lines;
    bool is_restart;       /* of decree restart, whose plan has the command as its reload */
    const char *printed;   /* the diffs of the site's own files, which the reader has seen */
    const char *site_word; /* the directory of the site, as in site_place_word */
};

/* Appends nothing if no file changes, and no program reloads. */
void plan_files_view_append(const struct plan_files_view *v, struct strbuf *out);

#endif
