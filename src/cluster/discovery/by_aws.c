/* SPDX-License-Identifier: Apache-2.0 */
/* The nodes are the EC2 instances that have certain tags, or that are in this instance's Auto Scaling group. */
#include "cluster/discovery/aws_account.h"

#include "base/percent.h"
#include "base/text.h"

#include <stdlib.h>

#define PAGES_MAX 100U

/* ---- answers ----
 *
 * AWS answers in plain XML, without comments or CDATA. The values that are read here need no entities. */

/* Takes the next element off `rest`. Returns false if there is no whole one. */
static bool next_element(struct str *rest, struct str *name, struct str *content)
{
    uint32_t depth = 0;

    while (rest->len > 0) {
        struct str before = text_cut(rest, '<');
        struct str tag = text_cut(rest, '>');

        if (tag.len == 0 || tag.data[0] == '?')
            continue;
        if (tag.data[0] != '/') {
            bool is_empty = tag.data[tag.len - 1] == '/';

            if (depth == 0) {
                tag.len -= is_empty;
                *name = text_cut(&tag, ' ');
                *content = str_of(rest->data, 0);
            }
            depth += !is_empty;
        } else if (depth-- == 0) {
            return false;
        } else {
            content->len = (size_t)(before.data + before.len - content->data);
        }
        if (depth == 0)
            return true;
    }
    return false;
}

/* Returns the content at a path such as "networkInterfaceSet,2,privateDnsName", in which a number counts from 1. It is
 * empty if there is none. */
static struct str content_at(struct str xml, struct str path)
{
    while (path.len > 0) {
        struct str step = text_trim(text_cut(&path, ','));
        struct str rest = xml;
        struct str name = {0};
        uint64_t number;
        bool is_number = text_to_number(step, UINT32_MAX, &number);

        do {
            if (!next_element(&rest, &name, &xml))
                return STR("");
        } while (is_number ? --number != 0 : !str_equals(name, step));
    }
    return xml;
}

/* ---- requests ---- */

/* Owner: list_instances, on its stack. The texts are the call's. */
struct query {
    struct discovery_call *call;
    struct aws_account account;
    struct str form;
    uint32_t filters;
};

static struct str with_field(struct query *query, const char *name, struct str value)
{
    struct arena *texts = &query->call->texts;
    struct writer w =
        writer_of(arena_take(texts, percent_encoded_len(value) + 1), percent_encoded_len(value));

    percent_encode(&w, value);
    return arena_print(texts, "%s&%s=%.*s", query->form.data, name, STR_ARG(writer_text(&w)));
}

static void add_filter(struct query *query, struct str name, const char *const *values,
                       uint32_t count)
{
    struct arena *texts = &query->call->texts;
    uint32_t number = ++query->filters;

    query->form = with_field(query, arena_print(texts, "Filter.%u.Name", number).data, name);
    for (uint32_t i = 0; i < count; i++)
        query->form =
            with_field(query, arena_print(texts, "Filter.%u.Value.%u", number, i + 1).data,
                       str_from_c(values[i]));
}

/* `*out` is the content of the answer's root element. */
static int ask(struct query *query, const char *service, struct str form, struct str *out)
{
    struct discovery_call *call = query->call;
    const struct aws_account *account = &query->account;
    struct http_client_settings client = call->settings->aws.client;
    const char *headers[] = {NULL, NULL};
    struct http_request request = {
        .url = getenv("AWS_ENDPOINT_URL"),
        .post = form,
        .headers = headers,
    };
    struct str answer = STR("");
    struct str code;
    int rc;

    if (!request.url)
        request.url =
            arena_print(&call->texts, "https://%s.%s.amazonaws.com%s/", service, account->region,
                        str_starts_with(str_from_c(account->region), STR("cn-")) ? ".cn" : "")
                .data;
    if (account->token)
        headers[0] = arena_print(&call->texts, "X-Amz-Security-Token: %s", account->token).data;
    client.aws.scope = arena_print(&call->texts, "aws:amz:%s:%s", account->region, service).data;
    client.aws.key_id = account->key_id;
    client.aws.secret = account->secret;
    rc = discovery_read(call, &client, &request, &answer);
    *out = content_at(answer, STR("1"));
    code = content_at(*out,
                      strcmp(service, "ec2") == 0 ? STR("Errors,Error,Code") : STR("Error,Code"));
    if (code.len > 0)
        return discovery_fail(call, "%s: AWS refuses the request with %.*s", request.url,
                              STR_ARG(code));
    return rc == 0 && out->len == 0 ? discovery_fail(call, "%s: the answer is not XML", request.url)
                                    : rc;
}

static int find_own_group(struct query *query, const char **out)
{
    const char *instance;
    struct str answer;
    int rc = aws_read_metadata(query->call, "instance-id", &instance);

    query->form = STR("Action=DescribeAutoScalingInstances&Version=2011-01-01");
    if (rc == 0)
        rc = ask(query, "autoscaling",
                 with_field(query, "InstanceIds.member.1", str_from_c(instance)), &answer);
    if (rc != 0)
        return rc;
    answer = content_at(
        answer,
        STR("DescribeAutoScalingInstancesResult,AutoScalingInstances,1,AutoScalingGroupName"));
    *out = arena_print(&query->call->texts, "%.*s", STR_ARG(answer)).data;
    return answer.len > 0
               ? 0
               : discovery_fail(query->call, "instance %s is in no Auto Scaling group", instance);
}

/* ---- the list ---- */

static void add_instance(struct discovery_call *call, struct str instance, json_t *names)
{
    const struct aws_settings *aws = &call->settings->aws;
    bool has_long_names = strchr(call->own_name + strcspn(call->own_name, "@"), '.') != NULL;

    for (uint32_t i = 0; i < aws->hostname_paths.count; i++) {
        struct str path = str_from_c(aws->hostname_paths.all[i]);
        bool is_ip = aws->uses_private_ip && str_equals(path, STR("privateDnsName"));
        struct str host = content_at(instance, is_ip ? STR("privateIpAddress") : path);

        if (!is_ip && !has_long_names)
            host = text_cut(&host, '.');
        if (host.len > 0)
            discovery_add(names,
                          arena_print(&call->texts, "%.*s@%.*s", (int)strcspn(call->own_name, "@"),
                                      call->own_name, STR_ARG(host))
                              .data);
    }
}

static void add_reservations(struct discovery_call *call, struct str reservations, json_t *names)
{
    struct str content = {0};
    struct str name;

    while (next_element(&reservations, &name, &content)) {
        struct str instances = content_at(content, STR("instancesSet"));

        while (next_element(&instances, &name, &content))
            add_instance(call, content, names);
    }
}

/* A part of the list must never pass for the whole, because the cleanup removes nodes that it lacks. */
static int read_pages(struct query *query, json_t *names)
{
    struct str form = query->form;

    for (uint32_t page = 0; page < PAGES_MAX; page++) {
        struct str answer;
        struct str token;
        int rc = ask(query, "ec2", form, &answer);

        if (rc != 0)
            return rc;
        add_reservations(query->call, content_at(answer, STR("reservationSet")), names);
        token = content_at(answer, STR("nextToken"));
        if (token.len == 0)
            return 0;
        form = with_field(query, "NextToken", token);
    }
    return discovery_fail(query->call, "AWS lists more than %u pages of instances", PAGES_MAX);
}

static int list_instances(struct discovery_call *call, json_t *names)
{
    static const char *const usual_states[] = {"running", "pending"};
    const struct aws_settings *aws = &call->settings->aws;
    struct query query = {.call = call};
    const char *group = NULL;
    int rc = aws_account_find(call, &query.account);

    if (rc == 0 && aws->uses_group)
        rc = find_own_group(&query, &group);
    if (rc != 0)
        return rc;
    query.form = STR("Action=DescribeInstances&Version=2016-11-15");
    if (group) /* AWS gives this tag to each instance of a group. */
        add_filter(&query, STR("tag:aws:autoscaling:groupName"), &group, 1);
    for (uint32_t i = 0; i < aws->tag_names.count; i++)
        add_filter(&query, arena_print(&call->texts, "tag:%s", aws->tag_names.all[i]),
                   &aws->tag_values.all[i], 1);
    if (aws->states.count > 0)
        add_filter(&query, STR("instance-state-name"), aws->states.all, aws->states.count);
    else
        add_filter(&query, STR("instance-state-name"), usual_states, ARRAY_LEN(usual_states));
    return read_pages(&query, names);
}

const struct discovery_backend discovery_aws = {.list = list_instances};
