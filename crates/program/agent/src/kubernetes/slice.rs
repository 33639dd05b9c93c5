//! The endpoints of a Service without selector: one object per address family, which names one leader or none.
//!
//! A slice is written by server-side apply with the resource version that was read, so the write fails if anybody
//! has written since. The term in the slice is checked before each write.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Service, ServicePort};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointConditions, EndpointPort, EndpointSlice};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::api::{Api, ObjectMeta};
use quorate_runtime::{GateErrorKind, GateName};

use super::GateContext;
use super::follow::{DesiredObject, Publisher};
use super::object::{
    MIN_RESYNC_INTERVAL, TERM, annotations, belongs_to, check_owner, publish, reference, term_of, text,
};
use super::server::RequestError;

const SERVICE_NAME: &str = "kubernetes.io/service-name";
const MANAGED_BY: (&str, &str) = ("endpointslice.kubernetes.io/managed-by", "quorate.dev");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Family {
    V4,
    V6,
}

impl Family {
    const BOTH: [Self; 2] = [Self::V4, Self::V6];

    fn word(self) -> &'static str {
        match self {
            Self::V4 => "IPv4",
            Self::V6 => "IPv6",
        }
    }

    fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }
}

pub(super) struct Slices {
    context: Rc<GateContext>,
    service: String,
    /// The Service's ports and IP address families, while they are known.
    shape: Option<(Vec<EndpointPort>, Vec<Family>)>,
    /// The owner reference to the Service, once the Service has been read.
    owner: Option<Vec<OwnerReference>>,
    /// The cached slices, in the order of [`Family::BOTH`].
    seen: [Option<EndpointSlice>; 2],
    /// The desired state at the time when `seen` was cached.
    made: Option<DesiredObject>,
}

impl Slices {
    pub(super) fn new(context: Rc<GateContext>, service: String) -> Self {
        Self { context, service, shape: None, owner: None, seen: [None, None], made: None }
    }

    async fn shape(&mut self) -> Result<(Vec<EndpointPort>, Vec<Family>), RequestError> {
        if let Some(shape) = &self.shape {
            return Ok(shape.clone());
        }
        let GateContext { server, pod, .. } = &*self.context;
        let name = &self.service;
        let read = async |client| Api::<Service>::namespaced(client, &pod.namespace).get_opt(name).await;
        let Some(service) = server.send_request(read).await? else {
            let message = format!("the Service {name} does not exist: create one without a selector");
            return Err(RequestError::new(GateErrorKind::Missing, message));
        };
        self.owner = belongs_to("Service", name, service.metadata.uid.as_deref());
        let shape = shape_of(name, service)?;
        Ok(self.shape.insert(shape).clone())
    }

    async fn make_one(
        &mut self,
        family: Family,
        ports: &[EndpointPort],
        wanted: DesiredObject,
    ) -> Result<(), RequestError> {
        let name = format!("{}-{}", self.service, family.word().to_lowercase());
        let known = self.seen[family as usize].take();
        let object = (&*self.context, GateName::EndpointSlice, name.as_str());
        let change = |seen: &EndpointSlice| self.change(&name, family, ports, seen, wanted);
        self.seen[family as usize] =
            publish(object, known, wanted, || self.slice(&name, family), change).await?;
        Ok(())
    }

    /// A slice without endpoints.
    fn slice(&self, name: &str, family: Family) -> EndpointSlice {
        let labels = [(SERVICE_NAME, self.service.as_str()), MANAGED_BY];
        let metadata = ObjectMeta {
            name: Some(name.to_owned()),
            namespace: Some(self.context.pod.namespace.clone()),
            labels: Some(labels.map(|(key, value)| (key.to_owned(), value.to_owned())).into()),
            ..ObjectMeta::default()
        };
        EndpointSlice { address_type: family.word().to_owned(), endpoints: Vec::new(), metadata, ports: None }
    }

    /// The slice to write; `None` if no write is needed.
    fn change(
        &self,
        name: &str,
        family: Family,
        ports: &[EndpointPort],
        seen: &EndpointSlice,
        wanted: DesiredObject,
    ) -> Result<Option<EndpointSlice>, RequestError> {
        let GateContext { pod, election, .. } = &*self.context;
        let what = format!("the EndpointSlice {name}");
        let written = term_of(&seen.metadata, TERM);
        let names_us = names_pod(seen, &pod.name);
        let (term, endpoints) = match wanted {
            DesiredObject::Leader(term) => (term, self.endpoints(family)),
            // Leave a slice alone once a new leader has written its term. Clear a slice that names this pod,
            // even if an earlier process in the pod wrote it.
            DesiredObject::NotLeader(Some(term)) if names_us || written < Some(term) => (term, Vec::new()),
            DesiredObject::NotLeader(None) if names_us => (written.unwrap_or_default(), Vec::new()),
            DesiredObject::NotLeader(_) => return Ok(None),
        };
        check_owner(&seen.metadata, &what, election, MANAGED_BY, !seen.endpoints.is_empty(), term)?;
        let is_so = written == Some(term)
            && seen.endpoints == endpoints
            && seen.ports.as_deref().unwrap_or_default() == ports
            && seen.metadata.owner_references == self.owner
            && text(seen.metadata.labels.as_ref(), SERVICE_NAME) == Some(&self.service);
        if is_so {
            return Ok(None);
        }
        let mut slice = self.slice(name, family);
        slice.metadata.resource_version.clone_from(&seen.metadata.resource_version);
        slice.metadata.annotations = Some(annotations(&self.context, term));
        slice.metadata.owner_references.clone_from(&self.owner);
        (slice.endpoints, slice.ports) = (endpoints, Some(ports.to_vec()));
        Ok(Some(slice))
    }

    fn endpoints(&self, family: Family) -> Vec<Endpoint> {
        let pod = &self.context.pod;
        let address = pod.addresses.iter().find(|&&address| Family::of(address) == family);
        let endpoint = |address: &IpAddr| Endpoint {
            addresses: vec![address.to_string()],
            conditions: Some(EndpointConditions {
                ready: Some(true),
                serving: Some(true),
                terminating: Some(false),
            }),
            node_name: pod.node.clone(),
            target_ref: Some(reference(pod)),
            ..Endpoint::default()
        };
        address.map(endpoint).into_iter().collect()
    }
}

impl Publisher for Slices {
    fn gate(&self) -> GateName {
        GateName::EndpointSlice
    }

    async fn reconcile(&mut self, wanted: DesiredObject) -> Result<(), RequestError> {
        // Drop the cache in a new term, because other leaders may have written meanwhile.
        if self.made.replace(wanted) != Some(wanted) && matches!(wanted, DesiredObject::Leader(_)) {
            self.seen = [None, None];
        }
        let (ports, families) = self.shape().await?;
        let has = |family| self.context.pod.addresses.iter().any(|&address| Family::of(address) == family);
        if !families.iter().any(|&family| has(family)) {
            let families = families.iter().map(|family| family.word()).collect::<Vec<_>>().join(" and ");
            let message = format!(
                "the Service {} has {families} addresses, and POD_IP and POD_IPS give this pod none",
                self.service
            );
            return Err(RequestError::new(GateErrorKind::Rejected, message));
        }
        for family in Family::BOTH.into_iter().filter(|family| families.contains(family)) {
            self.make_one(family, &ports, wanted).await?;
        }
        Ok(())
    }

    fn forget(&mut self) {
        (self.shape, self.seen) = (None, [None, None]);
    }

    fn resync_interval(&self) -> Duration {
        self.context.ttl.max(MIN_RESYNC_INTERVAL)
    }
}

fn names_pod(slice: &EndpointSlice, pod: &str) -> bool {
    let name = |endpoint: &Endpoint| endpoint.target_ref.as_ref().and_then(|target| target.name.clone());
    slice.endpoints.iter().any(|endpoint| name(endpoint).as_deref() == Some(pod))
}

/// The ports and IP address families of a Service whose endpoints Quorate may write.
fn shape_of(name: &str, service: Service) -> Result<(Vec<EndpointPort>, Vec<Family>), RequestError> {
    let spec = service.spec.unwrap_or_default();
    if spec.selector.is_some_and(|selector| !selector.is_empty()) {
        let message = format!(
            "the Service {name} has a selector, so Kubernetes writes its endpoints: remove the selector"
        );
        return Err(RequestError::new(GateErrorKind::Foreign, message));
    }
    let ports = spec.ports.unwrap_or_default().into_iter().map(|port| endpoint_port(name, port));
    let ports = ports.collect::<Result<Vec<_>, _>>()?;
    let has = |family: &str| spec.ip_families.as_ref().is_some_and(|all| all.iter().any(|one| one == family));
    let families = Family::BOTH.into_iter().filter(|family| has(family.word())).collect();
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
            return Err(RequestError::new(GateErrorKind::Rejected, message));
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
