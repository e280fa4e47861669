/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the journal's file: what it gives back after cuts, damage and failed writes. */
#include "cluster/metadata/metadata_journal.c"

#include "base/logger/directory_fixture.h"
#include "core/catalog/catalog_fixture.h"

#include <stdlib.h>

#define HISTORY 7U
#define STATE_PLACE 100U

struct journal_fixture {
    char directory[32];
    struct fixture empty;
    struct metadata_journal *journal;
};

static void begin_empty(struct journal_fixture *f)
{
    struct str state = catalog_state_write(f->empty.catalog);

    metadata_journal_begin(f->journal, STATE_PLACE, state);
    str_free(state);
}

static int set_up(void **state)
{
    struct journal_fixture *f = mem_alloc_zero(sizeof *f);

    *f = (struct journal_fixture){.directory = "/tmp/tokki-journal-XXXXXX"};
    assert_non_null(mkdtemp(f->directory));
    assert_int_equal(chdir(f->directory), 0);
    fixture_start(&f->empty, 1);
    assert_int_equal(metadata_journal_open(".", HISTORY, &f->journal), 0);
    assert_true(metadata_journal_needs_state(f->journal));
    begin_empty(f);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct journal_fixture *f = *state;

    metadata_journal_close(f->journal);
    fixture_stop(&f->empty);
    assert_int_equal(remove_directory(f->directory), 0);
    mem_free(f);
    return 0;
}

/* Adds the declaration of the queue with that number, at the place STATE_PLACE + number. */
static void add_queue(struct journal_fixture *f, unsigned number)
{
    char name[16];
    char bytes[200];
    struct writer w = writer_of(bytes, sizeof bytes);
    struct catalog_command command = {
        .version = CATALOG_COMMAND_VERSION, .kind = CATALOG_QUEUE_DECLARE, .vhost = STR("/")};

    (void)snprintf(name, sizeof name, "%u", number);
    command.queue_declare =
        (struct catalog_queue_declare){.name = str_from_c(name), .durable = true};
    proposal_encode(&command, &w);
    metadata_journal_add(f->journal, &(struct agreed_entry){.place = STATE_PLACE + number,
                                                            .bytes = writer_text(&w)});
}

static struct str close_and_read(struct journal_fixture *f)
{
    struct str content;

    metadata_journal_close(f->journal);
    f->journal = NULL;
    assert_int_equal(file_read(METADATA_JOURNAL_FILE, &content), 0);
    return content;
}

/* Returns how many queues the content has, or an error. */
static int count_queues(const struct journal_fixture *f, struct str content)
{
    struct journaled_metadata found;
    int rc = read_content(content, HISTORY, &found);
    uint64_t count;

    if (rc != 0)
        return rc;
    count =
        catalog_state_last_incarnation(found.state) - catalog_last_incarnation(f->empty.catalog);
    assert_int_equal(found.place, STATE_PLACE + count);
    str_free(found.state);
    return (int)count;
}

static void a_cut_or_a_flipped_bit_ends_the_entries(void **state)
{
    struct journal_fixture *f = *state;
    struct str content;
    int before = ERR_CORRUPT;

    for (unsigned i = 1; i <= 3; i++)
        add_queue(f, i);
    content = close_and_read(f);
    for (size_t i = sizeof(uint64_t); i < content.len; i++) {
        char *byte = (char *)(uintptr_t)content.data + i;
        int count = count_queues(f, str_of(content.data, i));

        assert_true(count == before || count == MAX(before, -1) + 1);
        *byte ^= 4;
        assert_int_equal(count_queues(f, content), count);
        *byte ^= 4;
        before = count;
    }
    assert_int_equal(before, 2);
    assert_int_equal(count_queues(f, content), 3);
    str_free(content);
}

static void another_history_has_no_journal(void **state)
{
    struct journaled_metadata found;

    str_free(close_and_read(*state));
    assert_int_equal(metadata_journal_read(".", HISTORY + 1, &found), ERR_NOT_FOUND);
}

static void a_new_state_replaces_entries_that_have_outgrown_the_old_one(void **state)
{
    struct journal_fixture *f = *state;
    struct str content;

    for (unsigned i = 1; !metadata_journal_needs_state(f->journal); i++) {
        assert_true(i <= ENTRY_BYTES_LEAST / FRAMING_BYTES);
        add_queue(f, i);
    }
    begin_empty(f);
    assert_false(metadata_journal_needs_state(f->journal));
    add_queue(f, 1);
    content = close_and_read(f);
    assert_int_equal(count_queues(f, content), 1);
    str_free(content);
}

static void await_failure(const struct journal_fixture *f)
{
    while (atomic_load(&f->journal->retry_ms) == 0)
        usleep(1000);
}

static void a_failed_write_removes_the_file_until_the_next_state(void **state)
{
    struct journal_fixture *f = *state;
    struct str content;

    while (access(METADATA_JOURNAL_FILE, F_OK) != 0)
        usleep(1000);
    assert_int_equal(mkdir(METADATA_JOURNAL_FILE ".new", 0700), 0);
    begin_empty(f);
    await_failure(f);
    assert_int_not_equal(access(METADATA_JOURNAL_FILE, F_OK), 0);
    assert_int_equal(rmdir(METADATA_JOURNAL_FILE ".new"), 0);
    atomic_store(&f->journal->retry_ms, 1);
    assert_true(metadata_journal_needs_state(f->journal));
    begin_empty(f);
    add_queue(f, 1);
    content = close_and_read(f);
    assert_int_equal(count_queues(f, content), 1);
    str_free(content);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_cut_or_a_flipped_bit_ends_the_entries),
        TEST(another_history_has_no_journal),
        TEST(a_new_state_replaces_entries_that_have_outgrown_the_old_one),
        TEST(a_failed_write_removes_the_file_until_the_next_state),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
