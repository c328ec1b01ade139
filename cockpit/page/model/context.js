// Selects one of the machine's nodes, and follows its status.

import { Node, runningNodes } from "./node.js";
import { Traffic } from "./traffic.js";

export class Context {
    // Without a name, the first node that responds is selected.
    constructor(name) {
        this.selected = name;
        this.running = null; // names; null before the first update
        this.node = null; // the selected node or, while that is down, another one of its cluster
        this.status = null; // its properties; null if no node responds
        this.cluster = 0;
        this.traffic = null;
        this.rights = { administers: true, unwritable: [] }; // until the node has told
        this.isRemoved = false; // the selected node is known to have been removed from its cluster
    }

    mayAdminister() {
        return Boolean(this.status.Leader) && this.rights.administers;
    }

    mayWrite(key) {
        const covers = ({ from, to }) => from <= key && (!to || key < to);

        return Boolean(this.status.Leader) && !this.rights.unwritable.some(covers);
    }

    mayWriteAnyKey() {
        return Boolean(this.status.Leader) && !this.rights.unwritable.some(({ from, to }) => !from && !to);
    }

    async update() {
        const running = await runningNodes();
        const others = this.cluster || !this.selected ? running.filter(name => name !== this.selected) : [];
        const found = await this.find([...running.filter(name => name === this.selected), ...others]);

        if (found)
            await Promise.all([this.readRights(found.node), this.checkRemoval(found.node)]);
        this.running = running;
        this.status = found && found.status;
        if (!found)
            return;
        if (!this.node || this.node.name !== found.node.name) {
            this.node = found.node;
            this.traffic = new Traffic(found.node);
        }
        this.selected = this.selected || found.node.name;
        this.cluster = found.status.ClusterID;
        await this.traffic.sample();
    }

    async readRights(node) {
        this.rights = await node.rights().catch(() => this.rights);
    }

    // A removed node exits, so only another member can tell, or the dialog that has removed it.
    async checkRemoval(node) {
        if (this.selected && node.name !== this.selected)
            this.isRemoved = await node.memberNames().then(all => !all.includes(this.selected), () => this.isRemoved);
        else if (!this.status || this.status.Name !== node.name)
            this.isRemoved = false; // it has been started again
    }

    async find(names) {
        for (const name of names) {
            const node = new Node(name);
            const status = await node.status().catch(() => null);

            if (status && (!this.selected || name === this.selected || status.ClusterID === this.cluster))
                return { node, status };
        }
        return null;
    }
}
