/* etcd's protocols name an error only by its text, since many errors share a gRPC status. This is
 * the only place which reads these texts. */
#include "grpc.h"
#include "http.h"
#include "v3.h"

/* These texts have variable parts, or differ between releases. */
static const struct {
    const char *part;
    int code;
} others[] = {
    {V3_HTTP_OTHER_NAME, V3_EOTHER_NAME},
    {"a member is down or runs version", V3_EOLD_MEMBER},
    {"unknown service", DECREE_EUNIMPLEMENTED},
};

int v3_error_code(const char *text)
{
    for (int code = -DECREE_E_FIRST_ - 1; text != NULL && code > -DECREE_E_END_; code--) {
        if (err_grpc_status(code) != GRPC_UNAVAILABLE && strstr(text, err_text(code)) != NULL) {
            return code;
        }
    }
    for (size_t i = 0; text != NULL && i < ARRAY_SIZE(others); i++) {
        if (strstr(text, others[i].part) != NULL) {
            return others[i].code;
        }
    }
    return 0;
}
