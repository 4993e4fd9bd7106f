//! The one place that knows the words of Docker's, containerd's and Podman's errors, most of which share the status 500.

/// What an engine says about a request. One message can say several things, so a caller asks for the one that it can handle.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Complaint<'a> {
    AddressHeld,
    /// The task definition has an invalid `systemControls`, `extraHosts` or `dnsServers`.
    BadNetworkSetting,
    /// The storage driver can't limit a container's disk.
    DiskUnbounded,
    /// Podman keeps a container while others share its namespaces.
    HasDependents,
    /// Another attempt to pull the image would fail too.
    ImageUnavailable,
    /// containerd has the container with this id, although Docker thinks otherwise.
    Lost(&'a str),
    NameTaken,
    NetworkGone,
    /// The registry wants a login, or a newer one.
    NoLogin,
    /// The image wasn't built for the platform.
    OtherPlatform,
    PortTaken,
    /// The registry wasn't reached, isn't trusted, or limits this machine's pulls.
    RegistryUnusable,
    RemovalUnderWay,
}

impl Complaint<'_> {
    pub(crate) fn is_in(self, message: &str) -> bool {
        let message = message.to_lowercase();
        let has_any = |phrases: &[&str]| phrases.iter().any(|phrase| message.contains(phrase));
        match self {
            Self::AddressHeld => has_any(&["address already in use", "is already allocated to container"]),
            Self::BadNetworkSetting => has_any(&["sysctl", "/proc/sys/", "add-host", "invalid ip address", "dns"]),
            Self::DiskUnbounded => has_any(&["storage-opt", "quota"]),
            Self::HasDependents => has_any(&["has dependent containers"]),
            Self::ImageUnavailable => has_any(&[
                "not found",
                "manifest unknown",
                "denied",
                // containerd asks with HEAD, whose response has only a status.
                "403 forbidden",
                "unauthorized",
                "no basic auth",
                "invalid reference",
                "no matching manifest",
                "does not exist",
            ]),
            // Docker's own words for the first of these name no container.
            Self::Lost(id) => {
                message.ends_with("id already in use")
                    || (message.contains(id) && has_any(&["already exists", "file exists"]))
            }
            Self::NameTaken => has_any(&["name is already in use"]),
            Self::NetworkGone => message.contains("network") && message.contains("not found"),
            Self::NoLogin => has_any(&["no basic auth", "authorization token has expired", "unauthorized"]),
            Self::OtherPlatform => has_any(&["no matching manifest", "platform", "no image found in"]),
            Self::PortTaken => has_any(&["already allocated", "already in use"]),
            Self::RegistryUnusable => has_any(&[
                "dial tcp",
                "dial udp",
                "proxyconnect",
                "tls handshake timeout",
                "client.timeout exceeded",
                "context deadline exceeded",
                "connection reset by peer",
                "x509: ",
                "toomanyrequests",
                "429 too many requests",
                // Podman doesn't assume Docker Hub unless it is configured to.
                "short-name",
            ]),
            Self::RemovalUnderWay => has_any(&["already in progress"]),
        }
    }
}

/// The errors that depend on the machine, and the correction of each. Those that a task's own limits can cause too are left out.
const REMEDIES: [(&[&str], &str); 11] = [
    (&["no space left on device", "disk quota exceeded"], "Free disk space, for example with `docker system prune`"),
    (
        &["too many open files in system", "unable to create session key"],
        "Stop other containers, or raise the kernel's limits",
    ),
    (
        &["error setting rlimit", "setrlimit"],
        "Raise the engine's own limits, or lower the task's ulimits for this machine",
    ),
    (
        &["iptables failed", "iptables: ", "ip6tables failed", "netavark: ", "failed to setup ip tables"],
        "Restart the engine, which loses its rules when the firewall is reloaded",
    ),
    (
        &["all predefined address pools", "non-overlapping ipv4 address pool"],
        "Remove unused networks with `docker network prune`",
    ),
    (
        &["cgroup mountpoint does not exist", "cannot enter cgroupv2", "controller `", "cfs scheduler"],
        "Use cgroup v2, and delegate its controllers cpu and memory to the engine's user",
    ),
    (
        &["insufficient uids or gids", "subordinate ids", "cannot setresuid", "cannot setresgid"],
        "Give the engine's user more ids in /etc/subuid and /etc/subgid",
    ),
    (&["apparmor_parser", "docker-default profile"], "Install AppArmor's tools, and restart the engine"),
    (&["mounts denied", "is not shared from the host"], "Share the folder with the engine's virtual machine"),
    (
        &["could not select device driver", "error gathering device information", "nvidia-container-cli"],
        "Run the task on a machine that has the device and its driver",
    ),
    (
        &["port is already allocated", "bind: address already in use", "cannot expose privileged port"],
        "Stop the program that has the port, or let the engine open it",
    ),
];

/// What to do about an error, if the machine has caused it.
pub(crate) fn remedy(message: &str) -> Option<&'static str> {
    let message = message.to_lowercase();
    // These quote the task's own command or user, which may be any of the phrases.
    if ["exec: ", "executable file", "unable to find user", "chdir to cwd"]
        .iter()
        .any(|phrase| message.contains(phrase))
    {
        return None;
    }
    REMEDIES
        .iter()
        .find(|(phrases, _)| phrases.iter().any(|phrase| message.contains(phrase)))
        .map(|(_, remedy)| *remedy)
}
