// Rollouts come from raftkvctl, which computes the versions and decrypts the output of checks.

const EXIT_STATUS_DENIED = 24;
const REFRESH_MS = 3000; // each run reads all pushed files

export async function listRollouts(node, prefix, previous) {
    if (previous && performance.now() - previous.readAt < REFRESH_MS)
        return previous;

    const command = ["raftkvctl", "--bus=system", `--node=${node.name}`, "--output=json", "rollout", "--"];
    let output = "";

    try {
        await cockpit.spawn(prefix ? [...command, prefix] : command, { superuser: "try", err: "message" })
            .stream(data => { output += data; });
    } catch (error) {
        // If a rollout is incomplete, raftkvctl exits with an error, but still prints its result.
        if (!output)
            throw Object.assign(new Error(error.message), { denied: error.exit_status === EXIT_STATUS_DENIED });
    }
    return { ...JSON.parse(output), readAt: performance.now() };
}
