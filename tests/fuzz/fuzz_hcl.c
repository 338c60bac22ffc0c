/* Any bytes give consul-template's settings, or an error with its place. */
#include "argv.h"
#include "ct_commands.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_(ct_settings_deinit) struct ct_settings s = {0};
    _cleanup_err_ struct err e = {0};

    if (ct_read_text(&s, "f", bytes_make(data, size), &e) < 0) {
        decree_assert(strncmp(e.text, "f:", 2) == 0 && strtol(e.text + 2, NULL, 10) > 0);
        return 0;
    }
    for (size_t i = 0; i < s.n_templates; i++) {
        decree_assert(ct_number(&s.templates[i], CT_PERMS, 0) <= 0777);
        argv_free(ct_reload_command(&s.templates[i]));
    }
    if (ct_has_program(&s.top)) {
        struct program_spec spec = ct_program(&s.top);

        decree_assert(spec.argv[0][0] != '\0' && spec.kill_signal < NSIG);
        argv_free(spec.argv);
        argv_free(spec.env);
    }
    return 0;
}
