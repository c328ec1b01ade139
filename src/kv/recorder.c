/* Recording what commands change: into the state's history, and for whoever applies them. */
#include "kv/recorder.h"

/* So that four of them fill a page of the tree, and none is on pages of its own. */
enum { PIECE_SIZE = 1900 };

static void store_piece(struct recorder *recorder) {
    if (recorder->piece.size == 0)
        return;
    if (recorder->before.piece_size > 0 && !recorder->before.stored) {
        recorder->before.piece.size = 0;
        buffer_append(&recorder->before.piece, recorder->piece.data, recorder->before.piece_size);
    }
    recorder->before.stored = true;
    state_add_changes(recorder->state, recorder->last, recorder->piece.data, recorder->piece.size);
    recorder->piece.size = 0;
}

static void hand_on(struct recorder *recorder, struct bytes change, struct bytes previous,
                    bool existed) {
    struct kv_changes *wanted = recorder->wanted;

    if (!wanted || wanted->too_many)
        return;
    if (wanted->data.size + change.size > KV_CHANGES_MAX) {
        wanted->too_many = true;
        return;
    }
    if (wanted->with_previous && existed)
        changes_keep_previous(wanted, wanted->data.size, previous);
    buffer_append(&wanted->data, change.data, change.size);
}

void recorder_add(struct recorder *recorder, const struct kv_change *from, struct bytes previous) {
    size_t before = recorder->piece.size, room = CHANGE_OVERHEAD + from->key.size;
    struct kv_change change = *from;

    change.number = change.revision == recorder->last.revision ? recorder->last.number + 1 : 0;
    if (before > 0 && before + room > PIECE_SIZE)
        store_piece(recorder);
    before = recorder->piece.size;
    changes_encode(&change, &recorder->piece);
    hand_on(recorder, (struct bytes){recorder->piece.data + before, recorder->piece.size - before},
            previous, change.previous_revision > 0);
    recorder->last = (struct change_place){change.revision, change.number};
}

void recorder_begin_part(struct recorder *recorder) {
    recorder->before.piece_size = recorder->piece.size;
    recorder->before.wanted_size = recorder->wanted ? recorder->wanted->data.size : 0;
    recorder->before.last = recorder->last;
    recorder->before.stored = false;
}

/* What was stored since is undone with the part of the transaction. */
void recorder_end_part(struct recorder *recorder, bool keep) {
    if (!keep) {
        if (recorder->before.stored) {
            recorder->piece.size = 0;
            buffer_append(&recorder->piece, recorder->before.piece.data,
                          recorder->before.piece_size);
        }
        recorder->piece.size = recorder->before.piece_size;
        recorder->last = recorder->before.last;
        if (recorder->wanted) {
            recorder->wanted->data.size = recorder->before.wanted_size;
            changes_forget_previous(recorder->wanted, recorder->before.wanted_size);
        }
    }
    recorder->before.piece_size = 0;
}

void recorder_end(struct recorder *recorder, uint64_t last_revision) {
    store_piece(recorder);
    (void)last_revision;
}

void recorder_deinit(struct recorder *recorder) {
    buffer_deinit(&recorder->piece);
    buffer_deinit(&recorder->before.piece);
}
