//! Label values for the metrics of publishers (the `gates` of the configuration), which show the leader in
//! Kubernetes objects.

use quorate_proto::words;

words! {
    /// A publisher, named after what it writes to the Kubernetes API server.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum PublisherName {
        /// The label that marks this pod as the leader.
        PodLabel = "pod_label",
        /// The endpoints of a Service without selector.
        EndpointSlice = "endpoint_slice",
        /// The annotation by which a rollout chooses the pods to delete first.
        PodDeletionCost = "pod_deletion_cost",
        /// Kubernetes Events about this pod.
        Events = "events",
        /// The Lease that shows who leads.
        LeaseMirror = "lease_mirror",
    }
}

words! {
    /// Why a publisher could not update its Kubernetes object.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum PublisherErrorKind {
        /// The API server did not respond within the timeout.
        Timeout = "timeout",
        /// The connection to the API server failed, or its certificate is not trusted.
        Unreachable = "unreachable",
        /// The credentials cannot be read.
        Credentials = "credentials",
        /// The API server rejected the credentials (HTTP 401).
        Unauthorized = "unauthorized",
        /// The service account lacks a permission (HTTP 403).
        Forbidden = "forbidden",
        /// A required object does not exist.
        Missing = "missing",
        /// Every attempt conflicted with another client's change to the object.
        Conflict = "conflict",
        /// The API server limits the request rate (HTTP 429).
        Throttled = "throttled",
        /// The API server rejected the request as invalid.
        Rejected = "rejected",
        /// The API server reported an error of its own (HTTP 5xx).
        Server = "server",
        /// The response is not a valid Kubernetes API response.
        Garbage = "garbage",
        /// A leader with a newer term has written the object.
        Outdated = "outdated",
        /// An object of this name exists, but has another owner.
        Foreign = "foreign",
        /// A Kubernetes Event was dropped, because there were too many to write.
        Dropped = "dropped",
    }
}
