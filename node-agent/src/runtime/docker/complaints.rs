//! The one place that knows the words of Docker's, containerd's and Podman's errors, most of which share the status 500.

/// What an engine says about a request. One message can say several things, so a caller asks for the one that it can handle.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Complaint<'a> {
    AddressHeld,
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
    /// The image wasn't built for the platform.
    OtherPlatform,
    PortTaken,
    RemovalUnderWay,
}

impl Complaint<'_> {
    pub(crate) fn is_in(self, message: &str) -> bool {
        let message = message.to_lowercase();
        let has_any = |phrases: &[&str]| phrases.iter().any(|phrase| message.contains(phrase));
        match self {
            Self::AddressHeld => has_any(&["address already in use", "is already allocated to container"]),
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
            Self::OtherPlatform => has_any(&["no matching manifest", "platform"]),
            Self::PortTaken => has_any(&["already allocated", "already in use"]),
            Self::RemovalUnderWay => has_any(&["already in progress"]),
        }
    }
}
