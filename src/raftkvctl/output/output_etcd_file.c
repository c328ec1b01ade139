/* How raftkvctl shows a file of etcd that it has checked. */
#include <inttypes.h>

#include "backup/backup_source.h"
#include "raftkvctl/output/json.h"

void output_etcd_file(const struct output *output, const struct backup_source *source) {
    const struct backup_summary *summary = &source->keys.summary;
    const struct etcd_contents *contents = &source->etcd_contents;
    struct json_object *object = json_object_new_object();

    json_add_string(object, "kind", source->etcd.has_digest ? "etcd-snapshot" : "etcd-member");
    json_add_number(object, "index", summary->header.snapshot.index);
    json_add_number(object, "term", summary->header.snapshot.term);
    json_add_number(object, "records", summary->records);
    json_add_number(object, "bytes", summary->bytes);
    json_add_number(object, "size", source->etcd.size);
    json_add_number(object, "leases", contents->leases);
    json_add_number(object, "users", contents->users);
    json_add_number(object, "roles", contents->roles);
    json_add_boolean(object, "auth_enabled", contents->auth_enabled);
    json_print_or_text(output, object,
                       "%s, revision %" PRIu64 ", %" PRIu64 " keys with %" PRIu64 " bytes, %" PRIu64
                       " leases, %" PRIu64 " users, %" PRIu64 " roles, authentication %s\n",
                       source->etcd.has_digest ? "snapshot of etcd" : "database of an etcd member",
                       summary->header.snapshot.index, summary->records, summary->bytes,
                       contents->leases, contents->users, contents->roles,
                       contents->auth_enabled ? "on" : "off");
}
