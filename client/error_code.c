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
    {V3_HTTP_OTHER_CA, V3_EOTHER_CA},
    {"unknown service", DECREE_EUNIMPLEMENTED},
    {"unknown method", DECREE_EUNIMPLEMENTED},
    /* etcd's answers to an unknown path, without and with a client's certificate. */
    {"HTTP 404 instead of v3 JSON", DECREE_EUNIMPLEMENTED},
    {"HTTP 400 instead of v3 JSON", DECREE_EUNIMPLEMENTED},
};

/* The text may have the errors of several endpoints, of which an unavailable member says the least.
 * And some texts begin with another text. */
static size_t rank_of(int code)
{
    enum { ABOVE_ANY_LENGTH = 1000 };

    return strlen(err_text(code)) +
        (err_grpc_status(code) != GRPC_UNAVAILABLE ? ABOVE_ANY_LENGTH : 0);
}

int v3_error_code(const char *text)
{
    int best = 0;

    if (strcmp(text, "Not Found") == 0) { /* an unknown path, in later gateways of etcd */
        return DECREE_EUNIMPLEMENTED;
    }
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        if (strstr(text, others[i].part) != NULL) {
            return others[i].code;
        }
    }
    for (int code = -DECREE_E_FIRST_ - 1; code > -DECREE_E_END_; code--) {
        if (strstr(text, err_text(code)) != NULL && (best == 0 || rank_of(code) > rank_of(best))) {
            best = code;
        }
    }
    return best;
}
