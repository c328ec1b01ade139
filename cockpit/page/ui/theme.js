// Follows the style that the user selects in Cockpit's session menu.

const ROUNDED_SINCE = 336; // the version of Cockpit that adopted PatternFly 6

export function followTheme() {
    const root = document.documentElement;
    const system = matchMedia("(prefers-color-scheme: dark)");
    const apply = () => {
        const style = localStorage.getItem("shell:style") || "auto";

        root.classList.toggle("dark", style === "auto" ? system.matches : style === "dark");
    };

    system.addEventListener("change", apply);
    window.addEventListener("storage", apply);
    apply();
    cockpit.transport.wait(() => {
        const { system: server = {} } = cockpit.transport.options;

        root.classList.toggle("rounded", parseInt(server.version) >= ROUNDED_SINCE);
    });
}
