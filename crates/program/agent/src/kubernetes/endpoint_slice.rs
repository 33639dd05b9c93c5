//! The endpoints of a Service without selector: one object per address family, which names one leader or
//! none.
//!
//! A slice is written by server-side apply with the resource version that was read, so the write fails if
//! anybody has written since. The term in the slice is checked before each write.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Service, ServicePort};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointConditions, EndpointPort, EndpointSlice};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::api::{Api, ObjectMeta};
use quorate_runtime::{PublisherErrorKind, PublisherName};

use super::PublisherContext;
use super::api_client::RequestError;
use super::object::{
    MIN_RESYNC_INTERVAL, TERM_ANNOTATION, annotations, check_owner, map_value, owner_references,
    pod_reference, publish, term_of,
};
use super::reconcile::{DesiredState, Publisher};

const SERVICE_NAME_LABEL: &str = "kubernetes.io/service-name";
const MANAGED_BY: (&str, &str) = ("endpointslice.kubernetes.io/managed-by", "quorate.dev");

quorate_proto::words! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    enum IpFamily {
        V4 = "IPv4",
        V6 = "IPv6",
    }
}

impl IpFamily {
    fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }
}

pub(super) struct EndpointSlicePublisher {
    context: Rc<PublisherContext>,
    service: String,
    /// The Service's ports and IP address families, while they are known.
    ports_and_families: Option<(Vec<EndpointPort>, Vec<IpFamily>)>,
    /// The owner reference to the Service, once the Service has been read.
    owner: Option<Vec<OwnerReference>>,
    /// The cached slices, in the order of [`IpFamily::ALL`].
    observed: [Option<EndpointSlice>; 2],
    /// The desired state at the time when `observed` was cached.
    last_desired: Option<DesiredState>,
}

impl EndpointSlicePublisher {
    pub(super) fn new(context: Rc<PublisherContext>, service: String) -> Self {
        Self {
            context,
            service,
            ports_and_families: None,
            owner: None,
            observed: [None, None],
            last_desired: None,
        }
    }

    async fn ports_and_families(&mut self) -> Result<(Vec<EndpointPort>, Vec<IpFamily>), RequestError> {
        if let Some(ports_and_families) = &self.ports_and_families {
            return Ok(ports_and_families.clone());
        }
        let PublisherContext { server, pod, .. } = &*self.context;
        let name = &self.service;
        let read = async |client| Api::<Service>::namespaced(client, &pod.namespace).get_opt(name).await;
        let Some(service) = server.send_request(read).await? else {
            let message = format!("the Service {name} does not exist: create one without a selector");
            return Err(RequestError::new(PublisherErrorKind::Missing, message));
        };
        self.owner = owner_references("Service", name, service.metadata.uid.as_deref());
        let ports_and_families = parse_service(name, service)?;
        Ok(self.ports_and_families.insert(ports_and_families).clone())
    }

    async fn reconcile_slice(
        &mut self,
        family: IpFamily,
        ports: &[EndpointPort],
        desired: DesiredState,
    ) -> Result<(), RequestError> {
        let name = format!("{}-{}", self.service, family.word().to_lowercase());
        let cached = self.observed[family as usize].take();
        let object = (&*self.context, PublisherName::EndpointSlice, name.as_str());
        let needed_update =
            |observed: &EndpointSlice| self.needed_update(&name, family, ports, observed, desired);
        self.observed[family as usize] =
            publish(object, cached, desired, || self.empty_endpoint_slice(&name, family), needed_update)
                .await?;
        Ok(())
    }

    /// A slice without endpoints.
    fn empty_endpoint_slice(&self, name: &str, family: IpFamily) -> EndpointSlice {
        let labels = [(SERVICE_NAME_LABEL, self.service.as_str()), MANAGED_BY];
        let metadata = ObjectMeta {
            name: Some(name.to_owned()),
            namespace: Some(self.context.pod.namespace.clone()),
            labels: Some(labels.map(|(key, value)| (key.to_owned(), value.to_owned())).into()),
            ..ObjectMeta::default()
        };
        EndpointSlice { address_type: family.word().to_owned(), endpoints: Vec::new(), metadata, ports: None }
    }

    /// The slice to write; `None` if no write is needed.
    fn needed_update(
        &self,
        name: &str,
        family: IpFamily,
        ports: &[EndpointPort],
        observed: &EndpointSlice,
        desired: DesiredState,
    ) -> Result<Option<EndpointSlice>, RequestError> {
        let PublisherContext { pod, election, .. } = &*self.context;
        let what = format!("the EndpointSlice {name}");
        let written_term = term_of(&observed.metadata, TERM_ANNOTATION);
        let is_own = has_pod_endpoint(observed, &pod.name);

        let (term, endpoints) = match desired {
            DesiredState::Leader(term) => (term, self.endpoints(family)),
            // Leave a slice alone once a new leader has written its term. Clear a slice that names this pod,
            // even if an earlier process in the pod wrote it.
            DesiredState::NotLeader(Some(term)) if is_own || written_term < Some(term) => (term, Vec::new()),
            DesiredState::NotLeader(None) if is_own => (written_term.unwrap_or_default(), Vec::new()),
            DesiredState::NotLeader(_) => return Ok(None),
        };
        check_owner(&observed.metadata, &what, election, MANAGED_BY, !observed.endpoints.is_empty(), term)?;

        let is_up_to_date = written_term == Some(term)
            && observed.endpoints == endpoints
            && observed.ports.as_deref().unwrap_or_default() == ports
            && observed.metadata.owner_references == self.owner
            && map_value(observed.metadata.labels.as_ref(), SERVICE_NAME_LABEL) == Some(&self.service);
        if is_up_to_date {
            return Ok(None);
        }

        let mut slice = self.empty_endpoint_slice(name, family);
        slice.metadata.resource_version.clone_from(&observed.metadata.resource_version);
        slice.metadata.annotations = Some(annotations(&self.context, term));
        slice.metadata.owner_references.clone_from(&self.owner);
        (slice.endpoints, slice.ports) = (endpoints, Some(ports.to_vec()));
        Ok(Some(slice))
    }

    fn endpoints(&self, family: IpFamily) -> Vec<Endpoint> {
        let pod = &self.context.pod;
        let address = pod.addresses.iter().find(|&&address| IpFamily::of(address) == family);
        let endpoint = |address: &IpAddr| Endpoint {
            addresses: vec![address.to_string()],
            conditions: Some(EndpointConditions {
                ready: Some(true),
                serving: Some(true),
                terminating: Some(false),
            }),
            node_name: pod.node.clone(),
            target_ref: Some(pod_reference(pod)),
            ..Endpoint::default()
        };
        address.map(endpoint).into_iter().collect()
    }
}

impl Publisher for EndpointSlicePublisher {
    fn publisher_name(&self) -> PublisherName {
        PublisherName::EndpointSlice
    }

    async fn reconcile(&mut self, desired: DesiredState) -> Result<(), RequestError> {
        // Drop the cache in a new term, because other leaders may have written meanwhile.
        if self.last_desired.replace(desired) != Some(desired) && matches!(desired, DesiredState::Leader(_)) {
            self.observed = [None, None];
        }
        let (ports, families) = self.ports_and_families().await?;
        let has = |family| self.context.pod.addresses.iter().any(|&address| IpFamily::of(address) == family);
        if !families.iter().any(|&family| has(family)) {
            let families = families.iter().map(|family| family.word()).collect::<Vec<_>>().join(" and ");
            let message = format!(
                "the Service {} has {families} addresses, and POD_IP and POD_IPS give this pod none",
                self.service
            );
            return Err(RequestError::new(PublisherErrorKind::Rejected, message));
        }
        for &family in IpFamily::ALL.iter().filter(|family| families.contains(family)) {
            self.reconcile_slice(family, &ports, desired).await?;
        }
        Ok(())
    }

    fn clear_cache(&mut self) {
        (self.ports_and_families, self.observed) = (None, [None, None]);
    }

    fn resync_interval(&self) -> Duration {
        self.context.ttl.max(MIN_RESYNC_INTERVAL)
    }
}

fn has_pod_endpoint(slice: &EndpointSlice, pod: &str) -> bool {
    let name = |endpoint: &Endpoint| endpoint.target_ref.as_ref().and_then(|target| target.name.clone());
    slice.endpoints.iter().any(|endpoint| name(endpoint).as_deref() == Some(pod))
}

/// The ports and IP address families of a Service whose endpoints Quorate may write.
fn parse_service(name: &str, service: Service) -> Result<(Vec<EndpointPort>, Vec<IpFamily>), RequestError> {
    let spec = service.spec.unwrap_or_default();
    if spec.selector.is_some_and(|selector| !selector.is_empty()) {
        let message = format!(
            "the Service {name} has a selector, so Kubernetes writes its endpoints: remove the selector"
        );
        return Err(RequestError::new(PublisherErrorKind::Foreign, message));
    }
    let ports = spec.ports.unwrap_or_default().into_iter().map(|port| endpoint_port(name, port));
    let ports = ports.collect::<Result<Vec<_>, _>>()?;
    let has = |family: &str| spec.ip_families.as_ref().is_some_and(|all| all.iter().any(|one| one == family));
    let families = IpFamily::ALL.iter().copied().filter(|family| has(family.word())).collect();
    Ok((ports, families))
}

fn endpoint_port(service: &str, port: ServicePort) -> Result<EndpointPort, RequestError> {
    let number = match port.target_port {
        None => port.port,
        Some(IntOrString::Int(number)) => number,
        Some(IntOrString::String(named)) => {
            let message = format!(
                "the Service {service} has the targetPort {named}, and a named port needs a selector: give the number"
            );
            return Err(RequestError::new(PublisherErrorKind::Rejected, message));
        }
    };
    Ok(EndpointPort {
        app_protocol: port.app_protocol,
        // Use "" for an unnamed port, as the API server does, so that the stored slice compares equal.
        name: Some(port.name.unwrap_or_default()),
        port: Some(number),
        protocol: Some(port.protocol.unwrap_or_else(|| "TCP".to_owned())),
    })
}
