// Creates and updates elements. Strings always become text nodes; nothing in the page parses markup.

const SVG_TAGS = ["svg", "path"];
const HANDLERS = ["onclick", "onchange", "onsubmit"];

const isPresent = value => value !== null && value !== undefined && value !== false;

// Creates an element, as in h("td.number", { title }, children...). The attributes are optional. Absent and
// false values are skipped.
export function h(selector, ...children) {
    const [tag, ...classes] = selector.split(".");
    const attributes = children[0] && children[0].constructor === Object ? children.shift() : {};
    const element = SVG_TAGS.includes(tag)
        ? document.createElementNS("http://www.w3.org/2000/svg", tag)
        : document.createElement(tag);

    element.classList.add(...classes);
    for (const [name, value] of Object.entries(attributes)) {
        if (HANDLERS.includes(name))
            element[name] = value;
        else if (isPresent(value))
            element.setAttribute(name, value);
    }
    element.append(...children.flat(Infinity).filter(isPresent));
    return element;
}

const identity = node => node.dataset ? `${node.nodeName} ${node.dataset.key}` : node.nodeName;

function patch(node, wanted) {
    if (!node.attributes) {
        if (node.data !== wanted.data)
            node.data = wanted.data;
        return;
    }
    for (const name of node.getAttributeNames().filter(each => !wanted.hasAttribute(each)))
        node.removeAttribute(name);
    for (const { name, value } of wanted.attributes) {
        if (node.getAttribute(name) !== value)
            node.setAttribute(name, value);
    }
    for (const name of HANDLERS)
        node[name] = wanted[name];
    update(node, [...wanted.childNodes]);
}

// Sets the children of `parent`. An existing element with the same tag and data-key is reused, which preserves
// the focus, the selection and typed text.
export function update(parent, ...children) {
    const unused = [...parent.childNodes];
    const nodes = children.flat(Infinity).filter(isPresent).map(wanted => {
        const i = unused.findIndex(node => identity(node) === identity(wanted));

        if (i < 0)
            return wanted;
        patch(unused[i], wanted);
        return unused.splice(i, 1)[0];
    });

    unused.forEach(node => node.remove());
    nodes.forEach((node, i) => {
        if (parent.childNodes[i] !== node)
            parent.insertBefore(node, parent.childNodes[i] || null);
    });
}
