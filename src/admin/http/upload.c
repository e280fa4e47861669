/* SPDX-License-Identifier: Apache-2.0 */
/* libmicrohttpd takes the form apart. */
#include "admin/http/upload.h"

#include "admin/http/http_policy.h"
#include "admin/json/json_document.h"
#include "base/mem.h"

#include <microhttpd.h>
#include <strings.h>

#define FORM_TYPE "multipart/form-data"
#define FORM_BUFFER_BYTES 65536U

struct form {
    struct saved_text file;
    size_t room;
    bool has_file;
    bool has_two;
    bool has_json_extension;
};

static enum MHD_Result take_field(void *context, enum MHD_ValueKind kind, const char *key,
                                  const char *filename, const char *type, const char *encoding,
                                  const char *data, uint64_t offset, size_t len)
{
    struct form *form = context;
    const char *extension = filename ? strrchr(filename, '.') : NULL;

    (void)kind;
    (void)type;
    (void)encoding;
    if (!key || strcmp(key, "file") != 0)
        return MHD_YES;
    form->has_file = true;
    form->has_json_extension = extension && strcasecmp(extension, ".json") == 0;
    form->has_two = offset != form->file.len;
    if (form->has_two || len > form->room - form->file.len)
        return MHD_NO;
    if (len > 0)
        memcpy(form->file.data + form->file.len, data, len);
    form->file.len += len;
    return MHD_YES;
}

static bool take_file_of_form(struct request *request, struct saved_text *body)
{
    struct form form = {.file = {mem_alloc(body->len + 1), 0}, .room = body->len};
    struct MHD_PostProcessor *parser =
        MHD_create_post_processor(request->connection, FORM_BUFFER_BYTES, take_field, &form);
    bool is_valid = parser && MHD_post_process(parser, body->data, body->len) == MHD_YES;

    if (parser && MHD_destroy_post_processor(parser) != MHD_YES)
        is_valid = false;
    saved_text_fini(body);
    *body = form.file;
    if (!is_valid && !form.has_two)
        request_refuse(request, REQUEST_BAD, "The body is not a valid multipart form");
    else if (!form.has_file || form.has_two)
        request_refuse(request, REQUEST_BAD, "The form must have one field with the name 'file'");
    else if (request->policy && request->policy->needs_json_extension && !form.has_json_extension)
        request_refuse(request, REQUEST_BAD, "The name of the file must end with .json");
    return request->status == 0;
}

/* Some clients name the type of a form, and send the JSON itself. */
static bool is_form(const struct request *request, const struct saved_text *body)
{
    const char *type = request_header(request, "Content-Type");

    return type && strncasecmp(type, FORM_TYPE, strlen(FORM_TYPE)) == 0 && body->len > 0 &&
           body->data[0] != '{';
}

bool upload_unpack(struct request *request, struct saved_text *body)
{
    json_error_t error;

    if (is_form(request, body) && !take_file_of_form(request, body))
        return false;
    if (json_document_prepare(body, &error))
        return true;
    request_refuse(request, REQUEST_BAD, "The body is not valid JSON: line %d: %s", error.line,
                   error.text);
    return false;
}
