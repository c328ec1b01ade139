// Rates and latencies of a node, from the differences between readings of its metrics.

export const WINDOW_MS = 120 * 1000;

const BUCKET = /^raftkv_request_duration_seconds_bucket\{request="(?:put|get|delete|list|transaction)",le="(.+)"\}$/;

function parse(text) {
    const reading = { time: performance.now(), values: {}, buckets: new Map([[Infinity, 0]]) };

    for (const [, name, value] of text.matchAll(/^(raftkv_\S+) (\S+)$/gm)) {
        const bucket = BUCKET.exec(name);

        if (bucket) {
            const bound = bucket[1] === "+Inf" ? Infinity : Number(bucket[1]);

            reading.buckets.set(bound, (reading.buckets.get(bound) || 0) + Number(value));
        } else {
            reading.values[name] = Number(value);
        }
    }
    return reading;
}

// Returns a quantile of the latency in milliseconds, interpolated within its bucket, or null if there were no
// requests. `buckets` must be sorted, and their counts cumulative.
function quantile(buckets, fraction) {
    const rank = buckets[buckets.length - 1][1] * fraction;

    if (rank === 0)
        return null;

    const i = buckets.findIndex(([, count]) => count >= rank);
    const [[lower, below], [upper, upTo]] = [buckets[i - 1] || [0, 0], buckets[i]];

    return 1000 * (upper === Infinity ? lower : lower + (upper - lower) * (rank - below) / (upTo - below));
}

function difference(before, after) {
    const seconds = (after.time - before.time) / 1000;
    const buckets = [...after.buckets].map(([bound, count]) => [bound, count - (before.buckets.get(bound) || 0)])
        .sort(([a], [b]) => a - b);

    return {
        time: after.time,
        requests: buckets[buckets.length - 1][1] / seconds,
        commits: (after.values.raftkv_commit_index - before.values.raftkv_commit_index) / seconds,
        median: quantile(buckets, 0.5),
        p99: quantile(buckets, 0.99),
    };
}

export class Traffic {
    constructor(node) {
        Object.assign(this, { node, last: null, points: [] });
    }

    // The latest value of a metric; undefined if there is none.
    value(name) {
        return this.last ? this.last.values[name] : undefined;
    }

    // Reads the metrics, and adds a point. A failed reading or a restart of the node leaves a gap in the plot.
    async sample() {
        const started = "raftkv_process_start_time_seconds";
        const reading = await this.node.request("Node.GetMetrics", {}).then(({ text }) => parse(text), () => null);
        const continues = reading && this.last && reading.values[started] === this.value(started);
        const point = continues ? difference(this.last, reading) : { time: performance.now() };

        this.points = [...this.points.filter(({ time }) => time >= point.time - WINDOW_MS), point];
        this.last = reading;
    }
}
