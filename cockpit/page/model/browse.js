// Lists keys like a directory. The cost depends on the rows shown, not on the number of keys.

export const ROWS = 50;

const PREVIEW_MAX = 1024;

// Reads the values of those items that are small enough for a preview. Pass at most ROWS items.
export async function addValues(node, items) {
    const small = items.filter(item => item.size <= PREVIEW_MAX && item.key.length <= PREVIEW_MAX);

    if (small.length > 0)
        (await node.getValues(small.map(item => item.key))).forEach((value, i) => { small[i].value = value; });
}

// Resolves to one page of items and folders, and the key at which the next page starts.
export async function browse(node, prefix, start) {
    const found = new Map();
    let from = start;
    let limit = ROWS + 1;

    while (found.size <= ROWS) {
        const { items, more } = await node.list({ prefix, from, limit });
        const before = found.size;

        for (const item of items) {
            const folder = item.key.slice(0, item.key.indexOf("/", prefix.length) + 1);

            found.set(folder || item.key, folder ? { key: folder, folder: true } : item);
            // "0" is the character after "/", so the next request skips the rest of the folder.
            from = folder ? `${folder.slice(0, -1)}0` : item.key;
        }
        if (!more)
            break;
        limit = 2 * (found.size - before + 1);
    }

    const rows = [...found.values()];
    const [next] = rows.splice(ROWS);

    await addValues(node, rows.filter(row => !row.folder));
    return { rows, next: next ? next.key : "" };
}
