// Keeps one result up to date. The page polls instead of watching: Cockpit's bridge reads signals as fast as they
// arrive, so a watch would queue every write of a busy cluster on the way to the browser.

const INTERVAL_MS = 1000;
const INTERVAL_MAX_MS = 5000;

export class Poller {
    // `load` gets the previous result, or null. Only one load runs at a time, and none while the page is hidden.
    constructor(load, onChange) {
        Object.assign(this, { load, onChange, result: null, error: null, timer: 0, stopped: false });
        this.schedule(0);
    }

    schedule(delay) {
        this.timer = setTimeout(() => cockpit.hidden ? this.schedule(INTERVAL_MS) : this.run(), delay);
    }

    async run() {
        const start = performance.now();

        try {
            this.result = await this.load(this.result);
            this.error = null;
        } catch (error) {
            this.result = null;
            this.error = error;
        }
        if (this.stopped)
            return;
        // Repeating a denied request would fill the journal. A slow request is repeated less often.
        if (!this.error || !this.error.denied)
            this.schedule(Math.min(Math.max(INTERVAL_MS, performance.now() - start), INTERVAL_MAX_MS));
        this.onChange();
    }

    stop() {
        this.stopped = true;
        clearTimeout(this.timer);
    }
}
