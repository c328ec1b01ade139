/* Seeds of the targets ticket, dbus, client_input, pull and command_line. */
#include "fuzz.h"
#include "proto/dbus/mapping.h"
#include "raftkvctl/commands/commands.h"
#include "seeds.h"

static void write_tickets(void) {
    for (uint8_t flags = 0; flags < 16; flags++)
        write_seed("ticket", (uint8_t[]){flags, 99, 0, 0}, 4);
    write_seed("ticket", (uint8_t[]){1, 100, 0, 0}, 4); /* expired */
    write_seed("ticket", (uint8_t[]){0, 0, 70, 16}, 4); /* without its time */
    write_with("ticket", (uint8_t[]){0, 0, 70, 16}, 4, "0000000000000000", 16);
}

/* Writes random bytes for each method, because the target turns any bytes into valid D-Bus
 * values. */
static void write_bus_messages(void) {
    unsigned state = 1;

    for (uint8_t method = 0; mapped_methods[method].name; method++)
        for (int kind = 0; kind < BUS_INPUTS; kind++) {
            uint8_t seed[200] = {(uint8_t)kind, method};

            for (size_t i = 2; i < sizeof seed; i++)
                seed[i] = (uint8_t)rand_r(&state);
            write_seed("dbus", seed, sizeof seed);
        }
}

static void write_inputs(void) {
    static const struct {
        uint8_t kind;
        const char *text;
    } inputs[] = {
        {INPUT_TRANSACTION, "# comment\nif a exists\nif 'b c' version > 2\n"
                            "put a \"x\\n\\x00\" --previous --lease=7\ndelete --prefix=p\n"
                            "otherwise\nget a --revision=3\nlist --from=a --to=b --limit=2\n"},
        {INPUT_TRANSACTION,
         "{\"compares\":[{\"key\":\"a\",\"version\":2,\"relation\":\"<\"}],"
         "\"operations\":[{\"put\":{\"key\":\"a\",\"value_base64\":\"YQ==\"}}],"
         "\"otherwise\":[{\"list\":{\"count\":true,\"revision\":\"yesterday\"}}]}"},
        {INPUT_EXPORT, "{\"items\":[{\"key\":\"\\u00e4\",\"value_base64\":\"YQ==\",\"lease\":7},"
                       "{\"key\":\"b\",\"value\":\"\"}],\"revision\":3}"},
        {INPUT_EXPORT, "{\"header\":{},\"kvs\":[{\"key\":\"YQ==\",\"mod_revision\":2},"
                       "{\"key\":\"Yg==\",\"mod_revision\":3,\"value\":\"YQ==\"}],\"more\":true}"},
        {INPUT_EXPORT, "\xef\xbb\xbf[{\"key\":\"a\",\"flags\":1,\"value\":\"YQ==\"}]\n[]"},
        {INPUT_PASSWORD, "\xef\xbb\xbfsecret words\r\nrest"},
        {INPUT_CONFIGURATION,
         "[Client]\nEndpoints=a:1,[::1]:2 b\nUser=u\nPasswordFile=/p\nTLS=no\n"},
        {INPUT_SHARED_SETTINGS, "HistorySec=1h QuotaBytes=1G ElectionTimeoutSec=2s AutoPromote=3"},
    };

    for (size_t i = 0; i < sizeof inputs / sizeof *inputs; i++)
        write_text("client_input", inputs[i].kind, inputs[i].text);
}

static void write_pull_inputs(void) {
    static const uint8_t permissions[] = {[12] = 2, [16] = 1, [24] = 'a', 0, 1};
    static const struct {
        char magic[16], revision[8], paths_size[8], digest[32], paths[4];
    } manifest = {"raftkv pull 1\n", {7}, {4}, {0}, "a\0b"};

    write_text("pull", INPUT_REPORT,
               "{\"state\":\"failed\",\"host\":\"web\\u001b\",\"directory\":\"/d\",\"seen\":9,"
               "\"wanted\":\"0123456789ab\",\"reason\":\"\\u202e\\n\","
               "\"output\":\"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\"}");
    write_text("pull", INPUT_PUSH_RECORD, "{\"user\":\"u\",\"time\":1800000000,\"revision\":7}");
    write_text("pull", INPUT_KEY, "p/a/.../.b");
    write_text("pull", INPUT_KEY, "p//unfinished-push");
    write_text(
        "pull", INPUT_UNIT_SETTINGS,
        "# a\\\nPREFIX='p/' # b\nexport TIMEOUT=5\nCOMMAND=\"x\\\" $Y\" \\\n z\nY=1\nPREPAR=\n");
    write_with("pull", &(uint8_t){INPUT_PERMISSIONS}, 1, permissions, sizeof permissions);
    write_with("pull", &(uint8_t){INPUT_WORK_FILE}, 1, &manifest, sizeof manifest);
    write_text("pull", INPUT_WORK_FILE, "7 0123456789ab");
}

/* The examples of the help, and each option of each command. */
static void write_command_lines(void) {
    for (const struct command *command = commands; command->name; command++) {
        _cleanup_free_ char *examples = xstrdup(command->examples ?: "");

        for (char *rest = examples, *line; (line = strsep(&rest, "\n"));)
            write_seed("command_line", line, strlen(line));
        for (const enum option_id *id = command->options; id && *id != OPTION_COUNT; id++) {
            _cleanup_free_ char *line =
                xasprintf("raftkvctl %s --%s 10", command->name, option_name(*id));

            write_seed("command_line", line, strlen(line));
        }
    }
}

void seeds_of_clients(void) {
    write_tickets();
    write_bus_messages();
    write_inputs();
    write_pull_inputs();
    write_command_lines();
}
