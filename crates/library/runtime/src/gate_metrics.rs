//! Labels for the metrics of gates that write to the API server: which gate, and the kind of error.

use quorate_proto::words;

words! {
    /// A gate that writes to the API server of a cluster.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GateName {
        /// The label of this pod.
        PodLabel = "pod_label",
        /// The endpoints of a Service without selector.
        EndpointSlice = "endpoint_slice",
        /// The annotation by which a rollout chooses the pods to delete first.
        PodDeletionCost = "pod_deletion_cost",
        /// Events about this pod.
        Events = "events",
        /// The Lease that shows who leads.
        LeaseMirror = "lease_mirror",
    }
}

words! {
    /// Why the API server does not show what a gate wants it to show.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GateErrorKind {
        /// No response within the time limit.
        Timeout = "timeout",
        /// No connection, or none that may be trusted.
        Unreachable = "unreachable",
        /// The credentials cannot be read.
        Credentials = "credentials",
        /// 401.
        Unauthorized = "unauthorized",
        /// 403.
        Forbidden = "forbidden",
        /// A required object does not exist.
        Missing = "missing",
        /// Others changed the object in between, again and again.
        Conflict = "conflict",
        /// 429.
        Throttled = "throttled",
        /// The API server refuses the content.
        Rejected = "rejected",
        /// 5xx.
        Server = "server",
        /// The response is not that of an API server.
        Garbage = "garbage",
        /// A leader with a newer term has written the object.
        Outdated = "outdated",
        /// The object belongs to somebody else.
        Foreign = "foreign",
        /// There were too many events to write.
        Dropped = "dropped",
    }
}
