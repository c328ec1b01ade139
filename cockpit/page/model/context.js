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
    }

    async update() {
        const running = await runningNodes();
        const others = this.cluster || !this.selected ? running.filter(name => name !== this.selected) : [];
        const found = await this.find([...running.filter(name => name === this.selected), ...others]);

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
