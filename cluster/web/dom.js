// SPDX-License-Identifier: Apache-2.0
// dom.js - builds elements, and changes only what differs in the page, so that a reader's selection stays.
//
// Strings go into the page as text nodes only, so none becomes markup.

export const place = id => document.getElementById(id);

// Control characters would hide text, or reverse what follows them.
const escaped = text => text.replace(/(?![\t\n])[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu,
                                     c => `<U+${c.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}>`);

// children: elements, strings, and nulls, which are left out.
export function el(tag, className, ...children) {
    const e = document.createElement(tag);
    if (className)
        e.className = className;
    e.append(...children.filter(c => c !== null).map(c => typeof c === "string" ? escaped(c) : c));
    return e;
}

// Says which element of the page this one succeeds. Without a key that is the next one with the same tag.
export function keyed(key, e) {
    e.dataset.key = key;
    return e;
}

function byIdentity(nodes) {
    const seen = new Map();
    return new Map([...nodes].map(node => {
        const name = `${node.nodeName} ${node.dataset?.key ?? ""}`, n = seen.get(name) ?? 0;
        seen.set(name, n + 1);
        return [`${n} ${name}`, node];
    }));
}

// Replaces the words that differ: advice often follows an age. If their number differs, it replaces all between the
// common beginning and end.
function updateText(node, text) {
    const [before, after] = [node.data, text].map(t => t.split(/(\s+)/));
    let at = 0;
    while (before.length && after.length && before.at(-1) === after.at(-1)) {
        before.pop();
        after.pop();
    }
    while (before.length && after.length && (before[0] === after[0] || before.length === after.length)) {
        const old = before.shift(), word = after.shift();
        if (old !== word)
            node.replaceData(at, old.length, word);
        at += word.length;
    }
    if (before.length || after.length)
        node.replaceData(at, before.join("").length, after.join(""));
}

function update(node, model) {
    if (node.isEqualNode(model))
        return;
    if (node.nodeType === Node.TEXT_NODE) {
        updateText(node, model.data);
        return;
    }
    for (const name of new Set([...node.getAttributeNames(), ...model.getAttributeNames()]))
        if (!model.hasAttribute(name))
            node.removeAttribute(name);
        else if (node.getAttribute(name) !== model.getAttribute(name))
            node.setAttribute(name, model.getAttribute(name));
    updateChildren(node, model);
}

// Moving a node ends a selection in it, so the others move around the one that has it.
function updateChildren(parent, model) {
    const present = byIdentity(parent.childNodes), wanted = byIdentity(model.childNodes);
    for (const [identity, node] of present)
        if (!wanted.has(identity))
            node.remove();
    let next = parent.firstChild;
    for (const [identity, child] of wanted) {
        const node = present.get(identity) ?? child;
        if (node !== child)
            update(node, child);
        if (node === next || node.contains(getSelection().anchorNode))
            next = node.nextSibling;
        else
            parent.insertBefore(node, next);
    }
}

// Gives the element with this id these children.
export const fill = (id, ...children) => updateChildren(place(id), el("div", "", ...children));
