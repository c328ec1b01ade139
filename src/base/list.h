/* Doubly linked lists through a member of what they hold: a call leaves whatever list it is in
 * without knowing which. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct list {
    struct list *next;
    struct list *previous;
};

static inline void list_init(struct list *list) {
    list->next = list->previous = list;
}

static inline bool list_empty(const struct list *list) {
    return list->next == list;
}

static inline size_t list_count(const struct list *list) {
    size_t count = 0;

    for (const struct list *element = list->next; element != list; element = element->next)
        count++;
    return count;
}

/* Takes the element out of its list, if it is in one. */
static inline void list_remove(struct list *element) {
    element->next->previous = element->previous;
    element->previous->next = element->next;
    list_init(element);
}

static inline void list_append(struct list *list, struct list *element) {
    element->previous = list->previous;
    element->next = list;
    list->previous->next = element;
    list->previous = element;
}

static inline void list_prepend(struct list *list, struct list *element) {
    list_append(list->next, element);
}

/* The first element, taken out; NULL when there is none. */
static inline struct list *list_pop(struct list *list) {
    struct list *element = list->next;

    if (element == list)
        return NULL;
    list->next = element->next;
    list->next->previous = list;
    list_init(element);
    return element;
}

/* Moves everything in `from` to the end of `to`. */
static inline void list_move(struct list *to, struct list *from) {
    if (list_empty(from))
        return;
    from->next->previous = to->previous;
    to->previous->next = from->next;
    from->previous->next = to;
    to->previous = from->previous;
    list_init(from);
}

/* ---- the items of a list, each of which is linked through `member` ---- */

/* The first and the last item; NULL if the list is empty. */
#define LIST_FRONT(type, list, member) ((type *)list_item_after(list, list, offsetof(type, member)))
#define LIST_BACK(type, list, member) \
    (list_empty(list) ? NULL : (type *)((char *)(list)->previous - offsetof(type, member)))

/* The body may remove or free its item, but no other. */
#define LIST_EACH(type, item, list, member)                                                  \
    for (type *item = list_item_after(list, list, offsetof(type, member)), *item##_next;     \
         item &&                                                                             \
         (item##_next = list_item_after(list, &item->member, offsetof(type, member)), true); \
         item = item##_next)

/* Empties the list first, so the body may remove any item, and what it appends is not visited. It
 * must not leave the loop early. */
#define LIST_DRAIN(type, item, from, member)                                                     \
    for (struct list item##_rest, *item##_once = list_take_all(&item##_rest, from); item##_once; \
         item##_once = NULL)                                                                     \
        for (type * item; (item = list_pop_item(&item##_rest, offsetof(type, member)));)

static inline void *list_item_after(const struct list *list, const struct list *element,
                                    size_t offset) {
    /* NOLINTNEXTLINE(clang-analyzer-*): the analyzer does not know that the list is a circle */
    return element->next == list ? NULL : (char *)element->next - offset;
}

static inline void *list_pop_item(struct list *list, size_t offset) {
    return list_empty(list) ? NULL : (char *)list_pop(list) - offset;
}

static inline struct list *list_take_all(struct list *to, struct list *from) {
    list_init(to);
    list_move(to, from);
    return to;
}
